"""`script/lab save` and `load` restore the same nodes together with their secrets."""

import shutil
import stat

from lab import saves

from .test_lab import NODES, lab, on


def test_loading_a_test_cluster_snapshot_restores_its_disks_machine_ids_and_secrets(tmp_path):
    """Bare nodes with a few files stand in for a cluster. Hard links must survive the save."""
    create_files = (
        "mkdir -p /gluster/a; echo kept > /gluster/a/file; ln /gluster/a/file /gluster/link; echo kept > /root/kept"
    )
    lab("up", "--variant", "plain", timeout=600)
    lab("reset")
    identity = "cat /etc/machine-id /etc/ssh/ssh_host_ed25519_key.pub"
    before = [on(node, f"{create_files}; {identity}") for node in NODES]
    moved_secrets = saves.SECRETS_DIR.exists() and saves.SECRETS_DIR.rename(tmp_path / "secrets")
    try:
        saves.SECRETS_DIR.mkdir(mode=0o700)
        (saves.SECRETS_DIR / "word").write_text("one")
        lab("save", "of-the-tests")
        lab("reset")
        assert on("nodoha", "ls /root") == ""
        (saves.SECRETS_DIR / "word").write_text("another")
        result = lab("load", "of-the-tests", check=False)
        assert (result.returncode, "is another cluster's" in result.stderr) == (1, True)
        shutil.rmtree(saves.SECRETS_DIR)
        lab("load", "of-the-tests")
        assert (saves.SECRETS_DIR / "word").read_text() == "one"
        assert stat.S_IMODE(saves.SECRETS_DIR.stat().st_mode) == 0o700
        assert [on(node, identity) for node in NODES] == before
        on("nodoha2", "echo more >> /gluster/link")
        assert on("nodoha2", "cat /gluster/a/file /root/kept") == "kept\nmore\nkept"
        rename = "import os; os.rename('/etc/apt', '/etc/moved')"  # mv would hide a failure by copying
        assert "apt.conf.d" in on("nodoha2", f'python3 -c "{rename}" && ls /etc/moved')
        result = lab("load", "nothing", check=False)
        assert "there is no save 'nothing'; there is: of-the-tests" in result.stderr
    finally:
        shutil.rmtree(saves.SAVES_DIR / "of-the-tests", ignore_errors=True)
        shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)
        if moved_secrets:
            moved_secrets.rename(saves.SECRETS_DIR)
        lab("reset")
