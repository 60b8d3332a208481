"""Validation of a candidate MariaDB configuration by starting and stopping a sandboxed server.

MariaDB has no option that checks a file, and Galera reads its own options only when it opens its connections. A second
mariadbd is therefore started with the candidate in place of the real file, as a separate cluster in an empty directory,
and is told to shut down.

systemd isolates this server. It cannot write anywhere else, its only network is a private loopback interface with the
node's addresses, and it is killed first if memory runs out. The check takes 1 to 5 s in the lab.
"""

from webha.galera.facts import GALERA_CONF_PATH
from webha.ground.scripts import load_script
from webha.machine.validation import ConfigValidator

_CONFIG_DIRECTORY = "/etc/mysql"
_SANDBOX_PARENT_DIRECTORY = "/var/lib/webha"  # on a disk, like the real database
_TIMEOUT_SECONDS = 90


MARIADB = ConfigValidator(
    "MariaDB",
    GALERA_CONF_PATH,
    load_script("galera/validate_config"),
    (
        load_script("galera/start_sandboxed_server"),
        _CONFIG_DIRECTORY,
        _SANDBOX_PARENT_DIRECTORY,
        GALERA_CONF_PATH.removeprefix(f"{_CONFIG_DIRECTORY}/"),
        str(_TIMEOUT_SECONDS),
    ),
)
