"""The restore drill against a real MariaDB: a complete restore point passes, whatever kinds of tables it has."""

import tempfile
from pathlib import Path

from webha_node.backup import drill, record
from webha_node.backup.record import BackupRecord

from ..mariadb import MEMORY, PRESENT, server

__all__ = ["server"]


@PRESENT
def test_restore_drill_accepts_a_complete_dump_with_views_sequences_and_versioned_tables(server, monkeypatch):
    server.run_query(
        "CREATE TABLE plain (i INT); INSERT INTO plain VALUES (1), (2); CREATE SEQUENCE numbers; CREATE VIEW seen AS "
        "SELECT * FROM plain; CREATE TABLE kept (i INT) WITH SYSTEM VERSIONING; INSERT INTO kept VALUES (1), (2); "
        "DELETE FROM kept WHERE i=1"
    )
    with tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as directory:
        monkeypatch.setattr(drill, "DRILL_DIR", Path(directory))
        dump = Path(directory) / record.DUMP_FILE_NAME
        server.write_dump(dump)
        backup_record = BackupRecord(0.0, "a", "", "ha", "drupal", "", "drupal", rows=record.count_dump_rows(dump))
        assert backup_record.rows == {"plain": 2, "kept": 1}
        assert list(drill._find_database_problems(Path(directory), backup_record, Path(directory))) == []
