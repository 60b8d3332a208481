"""Let a node on the previous Debian release receive a Galera state transfer from an upgraded node.

The SST script of MariaDB 11.8 sends a file under a different name than the script of 10.11 expects. The receiving
script then exits and discards the database's position. Only a full copy would help after that, and the older MariaDB
cannot read one from the newer version.
"""

from pathlib import Path

from webha_node import files
from webha_node.upkeep import sources

PROGRAM = Path("/usr/bin/wsrep_sst_mariabackup")
_OLDER = "INFO_FILE='xtrabackup_galera_info'"
_RECEIVED = "    if [ $checkf -eq 1 ]; then\n"
_NAMED = (
    '        [ -r "$MAGIC_FILE" ] || [ ! -r "$dir/mariadb_backup_galera_info" ] || '
    f'mv "$dir/mariadb_backup_galera_info" "$MAGIC_FILE" # {sources.OURS}\n'
)


def understood() -> None:
    """Patch the local SST script to accept the newer file name too, until its package is upgraded.

    Does nothing if the script is already patched or is a different version.
    """
    text = PROGRAM.read_text(encoding="utf-8") if PROGRAM.exists() else ""
    if _OLDER in text and _NAMED not in text and _RECEIVED in text:
        files.edit(PROGRAM, text.replace(_RECEIVED, _RECEIVED + _NAMED, 1))
