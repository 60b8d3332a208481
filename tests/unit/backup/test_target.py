"""Valid backup targets, and the credentials for SFTP and S3."""

import re
import shlex
import stat
import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha.backup import access
from webha.backup.manifest import KNOWN_HOSTS_PATH, SSH_KEY_PATH
from webha.backup.target import is_remote_target, is_s3_target, parse_sftp_target
from webha.settings.schema import VALIDATORS
from webha.settings.types import S3_URL_PATTERN, SFTP_URL_PATTERN
from webha_node.backup.repository import SFTP_COMMAND_VARIABLE as COMMAND

SFTP_TARGET = "sftp://webha@backup.example.org//srv/points"


@pytest.mark.parametrize(
    "target",
    ["/srv/points", SFTP_TARGET, "sftp://a@10.0.0.1:2222//x", "s3:https://host/bucket", "s3:http://h:9000/b-1/p"],
)
def test_backup_target_accepts_a_local_folder_an_sftp_url_or_an_s3_url(target):
    assert VALIDATORS["backup_target"].fits(target)
    assert is_remote_target(target) == (target[0] != "/")
    assert (parse_sftp_target(target) is not None) == target.startswith("sftp")
    assert is_s3_target(target) == target.startswith("s3")


@pytest.mark.parametrize(
    "target",
    ["sftp:webha@host:/x", "sftp://host//x", (
"sftp://a@-oProxyCommand=x//y"
), "sftp://a@h//x'y", "sftp://a@h//x y", "s3:host/b", "s3:https://h/",
     "rest:https://h/", "sftp://-a b@h//x", "sftp://a@h:0//x", "/etc/x", "", "s3:https://-h/b"],
)  # fmt: skip
def test_malformed_or_unsafe_backup_target_is_rejected(target):
    assert not VALIDATORS["backup_target"].fits(target)


@given(st.from_regex(SFTP_URL_PATTERN, fullmatch=True))
def test_any_valid_sftp_backup_target_gives_a_well_formed_ssh_command(target):
    machine = parse_sftp_target(target)
    arguments = shlex.split(machine.command)
    assert arguments[-3:] == [f"{machine.user}@{machine.host}", "-s", "sftp"]
    assert arguments[arguments.index("-i") + 1] == SSH_KEY_PATH
    assert not machine.host.startswith("-")


@given(st.from_regex(S3_URL_PATTERN, fullmatch=True))
def test_any_valid_s3_backup_target_is_recognised_and_has_no_newline(target):
    assert is_s3_target(target)
    assert "\n" not in target


def test_backup_ssh_key_is_generated_once_and_is_readable_by_ssh_keygen(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    first = access.build_ssh_files(SFTP_TARGET, "ssh-ed25519 AAAA")
    assert first == access.build_ssh_files(SFTP_TARGET, "ssh-ed25519 AAAA")
    assert first[KNOWN_HOSTS_PATH].splitlines()[1] == "backup.example.org ssh-ed25519 AAAA"
    assert parse_sftp_target("sftp://a@h:2222//x").format_known_hosts_line("k") == "[h]:2222 k"
    key = tmp_path / "key"
    key.write_text(first[SSH_KEY_PATH])
    key.chmod(0o600)
    derived_key = subprocess.run(["ssh-keygen", "-y", "-f", key], capture_output=True, text=True, check=True).stdout
    public = (tmp_path / "secrets/backup_ssh_key.pub").read_text()
    assert derived_key.split()[:2] == public.split()[:2]
    assert stat.S_IMODE((tmp_path / "secrets/backup_ssh_key").stat().st_mode) == 0o600


def test_sftp_backup_target_without_a_known_host_key_is_refused(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match="any machine that answers as backup"):
        access.build_ssh_files(SFTP_TARGET, None)
    assert access.build_ssh_files("/srv/points", None) == {}


def test_s3_backup_target_requires_an_access_key_id_and_a_secret_key(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match=re.escape("write it into secrets/backup_s3_id")):
        access.build_target_environment("s3:https://h/b")
    monkeypatch.setenv("WEBHA_BACKUP_S3_ID", "me")
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets/backup_s3_secret").write_text("word\n")
    assert access.build_target_environment("s3:https://h/b") == {
        "AWS_ACCESS_KEY_ID": "me",
        "AWS_SECRET_ACCESS_KEY": "word",
    }
    assert access.build_target_environment("/srv/points") == {}
    assert COMMAND in access.build_target_environment(SFTP_TARGET)
