"""A secret that this user may not read is an error, and never counts as missing."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

AS_ORDINARY_USER = ("setpriv", "--bounding-set", "-dac_override,-dac_read_search") if os.geteuid() == 0 else ()


@pytest.mark.parametrize("closed", ["secrets", "secrets/backup_password"])
@pytest.mark.parametrize("function", ["find_secret", "get_or_create_secret"])
def test_unreadable_secret_is_refused_with_its_path(tmp_path: Path, closed: str, function: str) -> None:
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets/backup_password").write_text("in use\n")
    (tmp_path / closed).chmod(0)
    code = f"from webha.secrets import credentials; credentials.{function}('backup_password')"
    command = [*AS_ORDINARY_USER, sys.executable, "-P", "-c", code]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    (tmp_path / closed).chmod(0o700)
    assert f"ValueError: {closed} cannot be read: run this as its owner" in result.stderr
    assert (tmp_path / "secrets/backup_password").read_text() == "in use\n"
