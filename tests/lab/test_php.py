"""PHP on real nodes: a manually stopped PHP-FPM on the active node, and sending mail."""

import json
from pathlib import Path
from shlex import quote

import pytest

from tests.lab.nodes import (
    ADDRESSES,
    VIP,
    converge,
    everywhere,
    on,
    page,
    pyinfra,
    wait_for_healthy_cluster,
    wait_until,
)
from webha_node.system.sites import CONFIG_DIR

pytestmark = pytest.mark.needs("deployed")
SOURCE = "<?php"


def list_nodes_with_vip() -> list[str]:
    counts = everywhere(f"ip -4 -o address show | grep -c ' {VIP}/' || true")
    return [name for name in ADDRESSES if counts[name] == "1"]


@pytest.fixture
def node_without_php() -> str:
    """The previously active node, with PHP-FPM stopped."""
    wait_for_healthy_cluster()
    (name,) = list_nodes_with_vip()
    on(name, "systemctl stop 'php*-fpm.service'")
    return name


@pytest.mark.any_release
def test_stopped_php_fpm_moves_the_virtual_ip_shows_in_status_and_is_restarted_by_a_deploy(
    node_without_php: str, tmp_path: Path
) -> None:
    wait_until(
        lambda: list_nodes_with_vip() not in ([], [node_without_php]), 60, f"the address leaves {node_without_php}"
    )
    assert SOURCE not in page()
    run = pyinfra("tasks/status.py", "--data", f"report={tmp_path / 'report'}")
    assert run.code == 1
    problems = json.loads((tmp_path / "report").read_text())["layers"]["apache"]["problems"]
    assert problems == [
        f"{node_without_php}: Apache cannot reach PHP-FPM: systemctl status 'php*-fpm' 'webha-proxy*', "
        "or run tasks/apache.py"
    ]
    changed = converge("tasks/apache.py").changed
    assert changed["Apache: PHP-FPM runs"] == [node_without_php]
    ready = "attrd_updater -Q -n webha-ready -N $(hostname)"
    wait_until(lambda: 'value="1000"' in on(node_without_php, ready), 60, f"{node_without_php} is ready")
    assert converge("tasks/apache.py").converged


# Accepts one mail and writes it to a file. The preceding connection only probes for STARTTLS.
RELAY = """
import socket
server, kept = socket.create_server(('127.0.0.1', 2525)), b''
while b'MAIL FROM' not in kept:
    peer, _ = server.accept()
    file = peer.makefile('rwb', buffering=0)
    file.write(b'220 here\\r\\n')
    kept, text = b'', False
    for line in file:
        kept += line
        word = line.strip().upper()
        if text and word != b'.':
            continue
        text = word == b'DATA'
        file.write(b'354 go\\r\\n' if text else b'221 bye\\r\\n' if word == b'QUIT' else b'250 well\\r\\n')
        if word == b'QUIT':
            break
open('/run/mail.seen', 'wb').write(kept)
"""


@pytest.mark.any_release
def test_mail_from_php_fpm_and_php_cli_is_sent_through_the_configured_relay() -> None:
    deploy_with_relay = ("tasks/apache.py", "--data", "site_mail_relay=127.0.0.1:2525")
    converge(*deploy_with_relay)
    try:
        assert converge(*deploy_with_relay).converged
        for kind in ("web", "cli"):
            on(
                "nodoha",
                f"rm -f /run/mail.seen; systemd-run -q --unit=theirs-{kind} python3 -c {quote(RELAY)}; sleep 1",
            )
            send_mail = (
                f"PHP_INI_SCAN_DIR=:{CONFIG_DIR}/main/{kind} runuser -u webha-main -- php -r "
                f'\'exit(mail("ana@example.org", "Hello", '
                f'"From {kind}") ? 0 : 1);\''
            )
            on("nodoha", send_mail, timeout=60)
            wait_until(
                lambda: on("nodoha", "test -s /run/mail.seen && echo there || :") == "there", 10, "the relay has it"
            )
            mail = on("nodoha", "cat /run/mail.seen")
            assert "MAIL FROM:<admin@example.org>" in mail
            assert f"From {kind}" in mail
    finally:
        on("nodoha", "systemctl stop 'theirs-*'; rm -f /run/mail.seen")
        converge("tasks/apache.py")
