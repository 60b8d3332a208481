"""Detection of foreign data in MariaDB's data directory that a state transfer or reset would erase."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from webha_node.galera.grastate import TRANSFER_FILES

DATADIR = "/var/lib/mysql"
# The COMMENT on databases that this project creates. It is stored in db.opt, so state transfers copy it.
MANAGED_DATABASE_COMMENT = "Made by pyinfra-webha"

_SYSTEM_DATABASES = {"mysql", "performance_schema", "sys", "information_schema"}
# The files of MariaDB 10.11 and 11.8, galera-4 26.4 and wsrep_sst_*. The suffixes .incomplete and .~rec~, and this
# project's own, are left behind by killed processes. After a state transfer, Galera has been seen to write the end of a
# TLS session (17 03 03 00 13 …) into multi-master.info, which had reused the file descriptor of its socket. MariaDB
# then takes that for a replication connection and creates four files for it: mysqld-relay-bin-@0017@0003@0003.000001, …
_MARIADB_FILE_PATTERN = re.compile(
    r"aria_log.*|ib_(buffer_pool(\.incomplete)?|logfile\d+)|innodb_status\.\d+|ibdata\d+|ibtmp\d+|undo_?\d+|lost\+found|\S+\.(flag|pem|pid|err|log|sst)"
    r"|(mariadb|mysql)_upgrade_info|(multi-)?master(-\S+)?\.info|relay-log(-\S+)?\.info|(\S+-bin|\S+-relay-bin-\S+|binlog)\.(\d+(\.idx)?|index|state|~rec~)"
    r"|\.?grastate\.dat(\.webha|\S*\.new)?|gvwstate\.dat|galera\.cache|gcache\.\S+|donor_galera_info|sst_in_progress|\.sst|wsrep_\S+"
    r"|(rsync|backup)_sst\S*|#binlog_cache_files|stunnel\S*|tables_flushed|sst_error\S*|gvwstate\.dat\.tmp|ib_lru_dump|ddl\.log"
    r"|(xtrabackup|mariadb_backup|mariabackup|innobackup)\S*|backup-my\.cnf|ddl_recovery\S*|core(\.\d+)?|\S+\.sock(et)?|#rocksdb|#sql\S*"
)


@dataclass(frozen=True)
class DatadirContents:
    """The contents of MariaDB's data directory.

    ``here`` is true if the directory exists; an empty mount or empty symlink target does not count. ``databases``
    excludes MariaDB's system databases. ``strangers`` lists the foreign files. ``joining`` is true if a state transfer
    into the directory was interrupted.
    """

    here: bool
    databases: tuple[str, ...]
    strangers: tuple[str, ...]
    joining: bool = False


def parse_datadir_listing(listing: str) -> DatadirContents:
    """Parse a listing of the data directory with one file type (find's %y) and name per line.

    An example line is ``d shop``; ``d .`` stands for the directory itself. A file is foreign if MariaDB does not create
    it. InnoDB's files also count as foreign when both the ``mysql`` directory and grastate.dat are missing, because
    their owner cannot be determined then.
    """
    entries = {name: kind for kind, _, name in (line.partition(" ") for line in listing.splitlines()) if name}
    exists = bool(entries.keys() - {"lost+found"})
    entries.pop(".", None)
    directories = {
        name for name, kind in entries.items() if kind == "d" and name[0] not in ".#" and name != "lost+found"
    }
    known = directories | {name for name in entries if _MARIADB_FILE_PATTERN.fullmatch(name)}
    foreign_files = sorted(entries.keys() - known)
    if not {"mysql", "grastate.dat"} & entries.keys():
        foreign_files += sorted(name for name in entries if name.startswith(("ibdata", "undo", "ib_logfile")))
    joining = bool(TRANSFER_FILES & entries.keys())
    return DatadirContents(exists, tuple(sorted(directories - _SYSTEM_DATABASES)), tuple(foreign_files), joining)


def describe_local_data_at_risk(databases: Iterable[str], foreign_files: Iterable[str]) -> str:
    """Describe the local databases and files that keep a new node from joining the cluster.

    The message deliberately does not suggest dropping them. A MariaDB started for that purpose could join the cluster,
    and the databases would then be dropped on all nodes.
    """
    descriptions = []
    if databases := list(databases):
        descriptions.append(f"databases of its own ({', '.join(databases)})")
    if foreign_files := list(foreign_files):
        descriptions.append(f"files in {DATADIR} that are not MariaDB's ({', '.join(foreign_files)})")
    return (
        f"has {' and '.join(descriptions)} and was never in the cluster: joining would erase them. "
        f"Dump them if you need them, then stop MariaDB there and move them out of {DATADIR}"
    )
