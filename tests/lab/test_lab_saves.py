"""What `script/lab save` and `load` promise: the same nodes again, with the secrets that belong to them."""

import shutil
import stat

from lab import saves

from .test_lab import NODES, lab, on


def test_lab_load_restores_the_saved_disks_machine_identities_and_secrets(tmp_path):
    """Bare nodes with something on them stand for a cluster; what is changed in place keeps its hard links."""
    marked = (
        "mkdir -p /gluster/a; echo kept > /gluster/a/file; ln /gluster/a/file /gluster/link; echo kept > /root/kept"
    )
    lab("up", "--variant", "plain", timeout=600)
    lab("reset")
    identity = "cat /etc/machine-id /etc/ssh/ssh_host_ed25519_key.pub"
    before = [on(node, f"{marked}; {identity}") for node in NODES]
    other = saves.SECRETS_DIR.exists() and saves.SECRETS_DIR.rename(tmp_path / "secrets")
    try:
        saves.SECRETS_DIR.mkdir(mode=0o700)
        (saves.SECRETS_DIR / "word").write_text("one")
        lab("save", "of-the-tests")
        lab("reset")
        assert on("nodoha", "ls /root") == ""
        (saves.SECRETS_DIR / "word").write_text("another")
        refused = lab("load", "of-the-tests", check=False)
        assert (refused.returncode, "is another cluster's" in refused.stderr) == (1, True)
        shutil.rmtree(saves.SECRETS_DIR)
        lab("load", "of-the-tests")
        assert (saves.SECRETS_DIR / "word").read_text() == "one"
        assert stat.S_IMODE(saves.SECRETS_DIR.stat().st_mode) == 0o700
        assert [on(node, identity) for node in NODES] == before
        on("nodoha2", "echo more >> /gluster/link")
        assert on("nodoha2", "cat /gluster/a/file /root/kept") == "kept\nmore\nkept"
        refused = lab("load", "nothing", check=False)
        assert "there is no save 'nothing'; there is: of-the-tests" in refused.stderr
    finally:
        shutil.rmtree(saves.SAVES_DIR / "of-the-tests", ignore_errors=True)
        shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)
        if other:
            other.rename(saves.SECRETS_DIR)
        lab("reset")
