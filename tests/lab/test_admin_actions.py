"""Common manual changes to a node: each one either keeps working, or is reported before it causes a failover."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab import access
from lab.layout import NODES
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    VIP,
    converge,
    everywhere,
    expect_refusal,
    lab,
    on,
    pyinfra,
    wait_for_healthy_cluster,
    wait_until,
)

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]

LOGS = "/var/log/apache2 /var/log/corosync /var/log/crmsh /var/log/glusterfs /var/log/pacemaker"
REPORT = Path("/run/webha-lab/habits.json")
KEEPALIVED = """vrrp_instance x {
  state BACKUP
  interface %s
  virtual_router_id 51
  priority %d
  virtual_ipaddress { 10.0.0.77/32 }
}
"""


def read_problems(layer: str) -> str:
    """Return the problems that the status reports for a layer."""
    REPORT.unlink(missing_ok=True)
    run = pyinfra("tasks/status.py", "--data", "recheck=True", "--data", f"report={REPORT}")
    assert REPORT.exists(), run.text
    return "\n".join(json.loads(REPORT.read_text())["layers"][layer]["problems"])


def can_connect_by_ssh(name: str, port: int) -> bool:
    """Return True if a new SSH connection to that port succeeds."""
    node = next(candidate for candidate in NODES if candidate.name == name)
    return access.try_ssh_command(node, "true") if port == 22 else _has_ssh_banner(node.address, port)


def _has_ssh_banner(address: str, port: int) -> bool:
    return "SSH-2.0" in lab("run", "sh", "-c", f"sleep 2 | timeout 4 socat - TCP4:{address}:{port},connect-timeout=3", check=False)  # fmt: skip  # noqa: E501


@contextmanager
def temporary_change(name: str, change: str, undo: str) -> Iterator[None]:
    on(name, change)  # over an SSH connection that stays open
    try:
        yield
    finally:
        on(name, undo)


@pytest.mark.parametrize(
    ("change", "undo"),
    [
        (
            "echo Port 2222 > /etc/ssh/sshd_config.d/port.conf; systemctl restart ssh",
            "rm /etc/ssh/sshd_config.d/port.conf; systemctl reload ssh",
        ),
        (
            (
                "mkdir -p /etc/systemd/system/ssh.socket.d; printf '[Socket]\\nListenStream=\\nListenStream=2222\\n' > "
                "/etc/systemd/system/ssh.socket.d/port.conf; systemctl daemon-reload; "
                "systemctl -q disable --now ssh.service; systemctl -q enable --now ssh.socket"
            ),
            "rm -r /etc/systemd/system/ssh.socket.d; systemctl daemon-reload; systemctl -q disable --now ssh.socket; "
            "systemctl -q enable ssh.service; systemctl restart ssh.service",  # a running sshd keeps the old socket
        ),
    ],
    ids=["sshd_config", "ssh.socket"],
)
def test_firewall_opens_the_new_ssh_port_when_sshd_is_moved_to_another_port(change: str, undo: str) -> None:
    with temporary_change("nodoha2", change, undo):
        wait_until(lambda: can_connect_by_ssh("nodoha2", 2222), 10, "the firewall lets in at port 2222")
    wait_until(lambda: can_connect_by_ssh("nodoha2", 22), 10, "the firewall lets in at port 22 again")


@pytest.mark.spoils
def test_deleted_log_directories_are_recreated_after_a_power_cut_or_daemon_crash() -> None:
    on("nodoha3", f"rm -rf {LOGS}; sync")
    lab("cut", "nodoha3")
    lab("boot", "nodoha3")
    on("nodoha2", f"rm -rf {LOGS}; pkill -KILL corosync; pkill -KILL -x apache2; umount -l {DOCROOT}")
    wait_for_healthy_cluster(180)
    assert {name: output.count("/var/log") for name, output in everywhere(f"ls -d {LOGS}").items()} == dict.fromkeys(ADDRESSES, 5)  # fmt: skip  # noqa: E501


def test_deploy_refuses_a_health_port_that_another_program_listens_on() -> None:
    on("nodoha2", "systemd-run -q -u other python3 -m http.server 8082")
    try:
        for task in ("tasks/guards.py", "tasks/apache.py"):
            output = expect_refusal(task, "--data", "health_port=8082")
            assert "8082" in output, output[-2000:]
            assert "python3" in output, output[-2000:]
    finally:
        on("nodoha2", "systemctl stop other")


@pytest.mark.spoils
def test_htaccess_deny_rules_and_custom_apache_rules_are_enforced(tmp_path: Path) -> None:
    on(
        "nodoha",
        (
            f"cd {DOCROOT}; mkdir -p staff tools; echo 'Require all denied' > staff/.htaccess; "
            "echo x | tee staff/a.html > tools/a.html; echo '<?php echo 6 * 7;' > tools/a.php"
        ),
    )

    def fetch(path: str) -> str:
        response = lab("run", "curl", "-s", "-m", "20", "-w", " %{http_code} %{redirect_url}", f"http://{VIP}/{path}")
        return response.partition("</html>")[2].strip() or " ".join(response.split())

    wait_until(lambda: fetch("tools/a.html") == "x 200", 30, "the new folders are served")
    assert fetch("staff/a.html") == "403"
    assert fetch("tools/a.php") == "403"
    rules = tmp_path / "site.conf"
    rules.write_text(
        'Redirect 301 /old /new\n<LocationMatch "^/tools/[^/]+\\.php$">\n    Require all granted\n</LocationMatch>\n'
    )
    converge("tasks/apache.py", "--data", f"apache_rules={rules}")
    assert fetch("tools/a.php") == "42 200"
    assert fetch("old") == f"301 http://{VIP}/new"
    assert fetch("staff/a.html") == "403"


def test_status_reports_an_uploads_directory_symlinked_to_a_local_disk() -> None:
    change_directory = f"cd {DOCROOT}/sites/default"
    on("nodoha", f"{change_directory}; mkdir -p /srv/large; mv files files.was; ln -s /srv/large files")
    try:
        assert "sites/default/files leads to /srv/large" in read_problems("drupal")
    finally:
        on("nodoha", f"{change_directory}; rm files; mv files.was files; rmdir /srv/large")


@pytest.mark.spoils
def test_status_reports_a_table_without_a_primary_key_and_the_slow_update_query_it_causes() -> None:
    create_table = (
        "CREATE TABLE old_log (a INT, b VARCHAR(100)); INSERT INTO old_log SELECT seq, MD5(seq) FROM seq_1_to_20000"
    )
    on("nodoha", f"mariadb drupal -e '{create_table}'")
    (line,) = (problem for problem in read_problems("drupal").splitlines() if "old_log" in problem)
    on("nodoha", "mariadb drupal -e 'UPDATE old_log SET b=MD5(b)'")
    assert '"UPDATE old_log SET …", so the table needs a primary key' in read_problems("galera")
    on("nodoha", f"mariadb -e '{line[line.index('USE') :]}'", timeout=600)
    # The other nodes finish the UPDATE first, which takes minutes of CPU time.
    show_keys = "mariadb -NBe 'SET wsrep_sync_wait=0; SHOW KEYS FROM drupal.old_log'"
    wait_until(lambda: all(everywhere(show_keys).values()), 600, "every node has the key", 3)
    assert "old_log" not in read_problems("drupal")


@pytest.mark.spoils
def test_status_reports_blocked_keepalived_traffic_until_the_firewall_allows_vrrp() -> None:
    """Two keepalived instances that cannot reach each other both take the address."""
    for name, priority in (("nodoha2", 100), ("nodoha3", 50)):
        on(name, "apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -q -y install --no-install-recommends keepalived", timeout=600)  # fmt: skip  # noqa: E501
        device = on(name, f"ip -o route get {VIP} | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'")
        on(
            name,
            (
                f"cat > /etc/keepalived/keepalived.conf <<'E'\n{KEEPALIVED % (device, priority)}E\n"
                "systemctl restart keepalived"
            ),
        )

    def list_address_owners() -> list[str]:
        counts = everywhere("ip -4 -o address show | grep -c ' 10.0.0.77/' || :")
        return [name for name, output in counts.items() if output == "1"]

    wait_until(lambda: len(list_address_owners()) == 2, 30, "both take the address")
    assert "keepalived listens for the protocol vrrp, which the firewall blocks" in read_problems("firewall")
    converge("tasks/firewall.py", "--data", 'firewall_open=["vrrp from 10.0.0.0/24"]')
    wait_until(lambda: list_address_owners() == ["nodoha2"], 30, "one of them has the address")
    assert read_problems("firewall") == ""
