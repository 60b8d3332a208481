"""What the drill says of the database of a point, with a real MariaDB: nothing of one that is whole, whatever kinds
of tables it has.
"""

import tempfile
from pathlib import Path

from webha_node.backup import drill, record
from webha_node.backup.record import BackupRecord

from ..mariadb import MEMORY, PRESENT, server

__all__ = ["server"]


@PRESENT
def test_a_point_that_is_whole_is_said_to_be(server, monkeypatch):
    server.run_query(
        "CREATE TABLE plain (i INT); INSERT INTO plain VALUES (1), (2); CREATE SEQUENCE numbers; CREATE VIEW seen AS "
        "SELECT * FROM plain; CREATE TABLE kept (i INT) WITH SYSTEM VERSIONING; INSERT INTO kept VALUES (1), (2); "
        "DELETE FROM kept WHERE i=1"
    )
    with tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as place:
        monkeypatch.setattr(drill, "DRILL_DIR", Path(place))
        dump = Path(place) / record.DUMP_FILE_NAME
        server.write_dump(dump)
        told = BackupRecord(0.0, "a", "", "ha", "drupal", "", "drupal", rows=record.count_dump_rows(dump))
        assert told.rows == {"plain": 2, "kept": 1}
        assert list(drill._find_database_problems(Path(place), told, Path(place))) == []
