"""Key rotation, and turning TLS between the nodes off and on, while a client requests the page."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from shlex import quote

import pytest

from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, ROOT, converge, everywhere, on, pyinfra, wait_for_healthy_cluster, wait_until

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]
SECRETS = ROOT / "secrets"
HASH_KEYS = "cat /etc/mysql/webha-node.pem /etc/ssl/glusterfs.pem /etc/apache2/webha-site.pem | sha256sum"
READ_GALERA_TLS = (
    "mariadb -NBe \"SHOW VARIABLES LIKE 'wsrep_provider_options'\" | tr ';' '\\n' | grep -c 'socket.ssl = YES' || :"
)
READ_GLUSTER_TLS = (
    "grep -h 'ssl-enabled' /var/lib/glusterd/vols/fs_ha/trusted-fs_ha.tcp-fuse.vol | sort -u; "
    "cat /run/webha/glusterd.management"
)


# Records the command line of each new process, as any local user could, until its marker file is removed or 90 s have
# passed. Then prints them.
_WATCH = """
import os, time
from pathlib import Path
seen, known, end = set(), {}, time.monotonic() + 90
Path("/run/webha-lab.watched").touch()
while os.path.exists("/run/webha-lab.watched") and time.monotonic() < end:
    now = set(filter(str.isdigit, os.listdir("/proc")))
    for pid in now:
        known[pid] = known.get(pid, 0) + 1
        if known[pid] < 20:
            try:
                seen.add(Path("/proc", pid, "cmdline").read_bytes().decode(errors="replace").replace("\\0", " "))
            except OSError:
                pass
    for pid in set(known) - now:
        del known[pid]
    time.sleep(0.001)
print("\\n".join(seen))
"""
DECOY = "SELECT 'a-decoy-that-is-to-be-seen'"
# These run as briefly as a statement with a secret would. The watcher must see one of the five to prove that it works.
_DECOYS = f'for i in 1 2 3 4 5; do mariadb -e "{DECOY}" > /dev/null; done'


def rotate_under_load(part: str, *options: str) -> str:
    """Rotate a secret while a client sends requests, and return the run's output."""
    with Client() as client:
        run = converge("tasks/rotate.py", "--data", f"part={part}", *options)
    assert client.sent >= 20
    assert client.failed == 0
    assert not Path(SECRETS / "rotation").exists()
    return run.text


@contextmanager
def record_command_lines() -> Iterator[dict[str, str]]:
    """Record the command lines on every node. The dictionary is filled when the block ends."""
    recorded: dict[str, str] = {}
    everywhere("rm -f /run/webha-lab.watched")
    with ThreadPoolExecutor(len(ADDRESSES)) as pool:
        futures = {name: pool.submit(on, name, f"python3 -c {quote(_WATCH)}") for name in ADDRESSES}
        try:
            wait_until(lambda: all(everywhere("ls /run/webha-lab.watched 2>/dev/null || :").values()), 20, "all watch")
            everywhere(_DECOYS)
            yield recorded
        finally:
            everywhere("rm -f /run/webha-lab.watched")
            recorded.update({name: future.result() for name, future in futures.items()})


def test_corosync_key_is_rotated_on_all_nodes_without_a_failed_request() -> None:
    before = everywhere("sha256sum < /etc/corosync/authkey")
    rotate_under_load("corosync")
    after = everywhere("sha256sum < /etc/corosync/authkey")
    assert len(set(after.values())) == 1
    assert not set(before.values()) & set(after.values())
    assert converge("tasks/cluster.py").converged
    wait_for_healthy_cluster()


def test_database_password_rotation_fails_no_request_and_leaks_to_no_log_or_command_line() -> None:
    before = (SECRETS / "drupal_db_password").read_text().strip()
    with record_command_lines() as lines:
        output = rotate_under_load("database", "-vvv", "--debug")
    after = (SECRETS / "drupal_db_password").read_text().strip()
    assert after != before
    for secret in (before, after):
        assert secret not in output
        assert not [name for name, text in lines.items() if secret in text]
        search_logs = (
            f"journalctl -q --no-pager | grep -F -- '{secret}'; grep -rlsF -- '{secret}' /var/log /var/tmp /tmp || :"
        )
        assert set(everywhere(search_logs).values()) == {""}
    assert all(DECOY in text for text in lines.values())
    assert converge("tasks/drupal.py").converged


@pytest.mark.long
@pytest.mark.parametrize("part", ["certificates", "ca"])
def test_certificate_or_ca_rotation_installs_new_certificates_on_every_node(part: str) -> None:
    before, old_ca = everywhere(HASH_KEYS), (SECRETS / "ca.pem").read_text()
    rotate_under_load(part)
    after = everywhere(HASH_KEYS)
    assert all(after[name] != before[name] for name in after)
    assert ((SECRETS / "ca.pem").read_text() != old_ca) == (part == "ca")
    assert converge("deploy.py").converged
    assert pyinfra("tasks/status.py").code == 0


@pytest.mark.long
def test_galera_and_gluster_tls_can_be_turned_off_and_on_while_the_site_is_served() -> None:
    off = ("--data", "galera_tls=False", "--data", "gluster_tls=False")
    with Client() as client:
        for task in ("tasks/galera.py", "tasks/gluster.py"):
            converge(task, *off)
            assert converge(task, *off).converged
        assert set(everywhere(READ_GALERA_TLS).values()) == {"0"}
        assert set(everywhere(READ_GLUSTER_TLS).values()) == {"option transport.socket.ssl-enabled off\noff"}
        assert set(everywhere("ls /etc/mysql/webha-*.pem /etc/ssl/glusterfs.* 2>/dev/null || :").values()) == {""}
    for name in ADDRESSES:  # MariaDB must also start without keys
        on(name, "systemctl restart mariadb")
        wait_for_healthy_cluster()
    with Client() as second_client:
        for task in ("tasks/galera.py", "tasks/gluster.py"):
            converge(task)
            assert converge(task).converged
    assert set(everywhere(READ_GALERA_TLS).values()) == {"1"}
    assert set(everywhere(READ_GLUSTER_TLS).values()) == {"option transport.socket.ssl-enabled on\non"}
    assert client.failed + second_client.failed <= (client.sent + second_client.sent) / 100
    assert converge("tasks/apache.py").converged  # the PHP proxy uses the keys only with render_on_all_nodes
    wait_for_healthy_cluster()
    assert pyinfra("tasks/status.py").code == 0
