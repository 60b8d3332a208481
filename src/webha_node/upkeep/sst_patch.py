"""Let a node on the previous Debian release receive a Galera state transfer from an upgraded node.

The SST script of MariaDB 11.8 sends a file under a different name than the script of 10.11 expects. The receiving
script then exits and discards the database's position. Only a full copy would help after that, and the older MariaDB
cannot read one from the newer version.
"""

from pathlib import Path

from webha_node.system import files
from webha_node.upkeep import sources

SST_SCRIPT = Path("/usr/bin/wsrep_sst_mariabackup")
_OLD_INFO_FILE_LINE = "INFO_FILE='xtrabackup_galera_info'"
_PATCH_ANCHOR = "    if [ $checkf -eq 1 ]; then\n"
_PATCH_LINE = (
    '        [ -r "$MAGIC_FILE" ] || [ ! -r "$dir/mariadb_backup_galera_info" ] || '
    f'mv "$dir/mariadb_backup_galera_info" "$MAGIC_FILE" # {sources.MANAGED_MARKER}\n'
)


def patch_sst_script() -> None:
    """Patch the local SST script to accept the newer file name too, until its package is upgraded.

    Does nothing if the script is already patched or is a different version.
    """
    text = SST_SCRIPT.read_text(encoding="utf-8") if SST_SCRIPT.exists() else ""
    if _OLD_INFO_FILE_LINE in text and _PATCH_LINE not in text and _PATCH_ANCHOR in text:
        files.rewrite_keeping_permissions(SST_SCRIPT, text.replace(_PATCH_ANCHOR, _PATCH_ANCHOR + _PATCH_LINE, 1))
