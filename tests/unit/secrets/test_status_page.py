"""The status page's password. The nodes get its hash, which is the same in every run."""

from pathlib import Path

import bcrypt
import pytest

from webha.secrets import keys, status_page

from ..refusals.nodes import refused

PASSWORD_VARIABLE = "WEBHA_STATUS_PAGE_PASSWORD"


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(keys, "SECRETS_DIR", tmp_path / "secrets")
    monkeypatch.delenv(PASSWORD_VARIABLE, raising=False)
    return tmp_path / "secrets"


def build_password_hash() -> bytes:
    comment, line = status_page.build_htpasswd("self-signed").splitlines()
    assert comment.startswith("# ")
    user, _, password_hash = line.partition(":")
    assert user == status_page.USER
    return password_hash.encode()


def test_status_page_password_is_generated_once_and_its_hash_is_stable(folder: Path) -> None:
    first = build_password_hash()
    assert build_password_hash() == first
    password = (folder / status_page.PASSWORD_NAME).read_text().strip()
    assert bcrypt.checkpw(password.encode(), first)
    assert {file.stat().st_mode & 0o777 for file in folder.iterdir()} == {0o600}


def test_status_page_hash_changes_when_the_password_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    first = build_password_hash()
    monkeypatch.setenv(PASSWORD_VARIABLE, "another one")
    assert build_password_hash() != first
    assert bcrypt.checkpw(b"another one", build_password_hash())


def test_corrupt_status_page_hash_file_is_replaced(folder: Path) -> None:
    build_password_hash()
    (folder / "status_page.htpasswd").write_text("x\n")
    assert build_password_hash().startswith(b"$2y$")


def test_status_page_password_is_refused_without_https_or_if_longer_than_72_bytes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with pytest.raises(ValueError, match="https is 'off'"):
        status_page.build_htpasswd("off")
    monkeypatch.setenv(PASSWORD_VARIABLE, "ñ" * 40)
    with pytest.raises(ValueError, match="80 bytes: 72 at most"):
        status_page.build_htpasswd("files")


def test_deploy_with_the_status_page_but_without_https_is_refused() -> None:
    assert "status_page is True, but https is 'off'" in refused("tasks/apache.py", https="off", status_page=True)
