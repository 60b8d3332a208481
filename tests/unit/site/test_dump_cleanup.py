"""The control machine keeps no copy of an imported dump."""

import subprocess
import sys
from pathlib import Path

PREPARE = """
import pathlib, sys
from webha.site.transfer.dumps import prepare_dump
assert prepare_dump(*map(pathlib.Path, sys.argv[1:])).path.exists()
"""


def test_run_leaves_no_dump_in_the_cache(tmp_path):
    (tmp_path / "drupal.tar.gz").touch()
    subprocess.run([sys.executable, "-c", PREPARE, Path(__file__).with_name("mysql8.sql"), tmp_path], check=True)
    assert [path.name for path in tmp_path.iterdir()] == ["drupal.tar.gz"]
