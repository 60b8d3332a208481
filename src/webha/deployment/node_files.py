"""Scripts that read and write the record and read secrets on a node.

They are not facts, because pyinfra prints the output of facts at high verbosity.
"""

import shlex
from base64 import b64decode, b64encode
from collections.abc import Iterable
from dataclasses import dataclass

from webha.backup.manifest import ENVIRONMENT_PATH
from webha.deployment import migrations, record
from webha.ground import probe
from webha.ground.manifest import NODE_ARCHIVE
from webha.ground.scripts import load_script
from webha.programs.archive import VERSION_PREFIX
from webha_node.backup.record import DEPLOYMENT_DIR
from webha_node.system.sites import CONFIG_DIR, FIRST_SITE

RECORD_PATHS = tuple(f"{DEPLOYMENT_DIR}/{name}" for name in record.FILE_NAMES)
WRITE_SCRIPT = load_script("deployment/write_files", FOLDER=DEPLOYMENT_DIR)
# Without root, a run can change nothing either, and the checks of the machine say so.
_SKIP_WITHOUT_ROOT = '[ "$(id -u)" = 0 ] || exit 0'
# The programs name their version from 0.6.0 on.
_VERSION_COMMAND = (
    f"[ ! -r {NODE_ARCHIVE} ] || sed -n '3{{s/^{VERSION_PREFIX}//p;q}}' {NODE_ARCHIVE} | grep . || echo 0"
)
_NO_ACCOUNT = "no-account"
# 0.7.0 names its PHP handler and its .htaccess mode in this file, and has a marker while it switches the handler.
_REMOVED_MODES_COMMAND = (
    "grep -shE '^# (php_handler = mod_php|htaccess = access)$' /etc/apache2/conf-available/webha-server.conf; "
    "[ ! -e /var/lib/webha/php-switch ] || echo switching; "
    f"[ ! -e /etc/apache2/sites-available/webha.conf ] || [ -d {CONFIG_DIR}/{FIRST_SITE} ] || echo {_NO_ACCOUNT}"
)


@dataclass(frozen=True)
class NodeDeployment:
    """A node's copy of the record, the version of its programs, and the target of its backups."""

    record: record.Record | None
    version: str
    backup_target: str
    has_removed_mode: bool = False
    lacks_site_account: bool = False  # the site still runs as Apache's user, which the next deploy changes


def _build_print_command(paths: Iterable[str]) -> str:
    return f"{_SKIP_WITHOUT_ROOT}; set -- {shlex.join(paths)}\n{load_script('deployment/print_files')}"


def build_files_query(paths: Iterable[str]) -> str:
    return probe.build_script({"private files": _build_print_command(paths)})


DEPLOYMENT_QUERY = probe.build_script(
    {
        "program version": _VERSION_COMMAND,
        "removed modes": _REMOVED_MODES_COMMAND,
        "backup target": f"sed -n 's/^RESTIC_REPOSITORY=//p' {ENVIRONMENT_PATH} 2>/dev/null",
        "private files": _build_print_command(RECORD_PATHS),
    }
)


def parse_files(output: str) -> dict[str, str]:
    """Return the text of each file in the output of a query, by its path. Raises ValueError."""
    answer = probe.parse_answers(output.splitlines())["private files"]
    if not answer.ok:
        raise ValueError("a file cannot be read")
    texts = {}
    for line in answer.lines:
        path, _, content = line.partition(" ")
        texts[path] = b64decode(content).decode(errors="replace")
    return texts


def parse_deployment(output: str) -> NodeDeployment:
    """Parse the output of ``DEPLOYMENT_QUERY``. Raises ValueError."""
    answers = probe.parse_answers(output.splitlines())
    texts = {path.rpartition("/")[2]: text for path, text in parse_files(output).items()}
    target = "".join(shlex.split(answers["backup target"].text))
    stored = record.parse_files(texts)
    return NodeDeployment(
        record=stored and migrations.migrate_record(stored),
        version=answers["program version"].text.strip(),
        backup_target=target,
        has_removed_mode=bool(set(answers["removed modes"].lines) - {_NO_ACCOUNT}),
        lacks_site_account=_NO_ACCOUNT in answers["removed modes"].lines,
    )


def encode_record(new_record: record.Record) -> str:
    """Return the input of ``WRITE_SCRIPT``."""
    texts = record.format_files(new_record)
    return "".join(f"{name} {b64encode(text.encode()).decode()}\n" for name, text in texts.items())
