"""Roll a dump forward with real binary logs from a MariaDB that has non-default settings."""

import tempfile
import time
from pathlib import Path

import pytest

from webha_node.backup import point_in_time, record, repository
from webha_node.backup.record import BackupRecord

from ..mariadb import MEMORY, PRESENT, server

__all__ = ["server"]


@PRESENT
def test_point_in_time_recovery_reads_compressed_binlogs_and_out_of_order_gtids(server, monkeypatch):
    monkeypatch.setattr(point_in_time.scratch_database, "require_space", lambda *_: None)
    server.run_query(
        "SET GLOBAL log_bin_compress=ON; SET GLOBAL log_bin_compress_min_len=10; CREATE DATABASE other; "
        "CREATE TABLE t (i INT)"
    )
    name, position, *_ = server.run_query("SHOW MASTER STATUS").split("\t")
    log = Path(server.run_query("SELECT @@log_bin_basename").strip()).with_name(name)
    backup_record = BackupRecord(0.0, "a", "", "ha", "drupal", "", "drupal", log=name, position=int(position))
    with tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as directory:
        folder = Path(directory)
        server.write_dump(folder / record.DUMP_FILE_NAME)
        for number in (500, 200):
            server.run_query(f"SET gtid_seq_no={number}; INSERT INTO t VALUES ({number})")
        assert point_in_time.roll_dump_forward(backup_record, folder, [log], time.time() + 60) == 2
        text = (folder / record.DUMP_FILE_NAME).read_text()
        assert "(500),\n(200);" in text
        server.run_query(f"USE other; ALTER TABLE drupal.t ADD COLUMN a_name_that_is_long INT COMMENT '{'x' * 300}'")
        with pytest.raises(repository.BackupError, match=r"drupal was changed by .ALTER TABLE"):
            point_in_time.roll_dump_forward(backup_record, folder, [log], time.time() + 60)
