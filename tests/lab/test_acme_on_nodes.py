"""``https = "acme"`` against pebble in the lab's network. The tests build on each other, in this order.

After the deploy, pyinfra runs only to read the status: the nodes do everything else by themselves.
"""

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from lab.layout import GATEWAY, VIP
from lab.network import build_hub_command
from lab.patience import scale_timeout
from tests.lab import acme, nodes
from tests.lab.client import Client
from tests.lab.states import Machines

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
NAMES = ("www.example.org", "example.org")
LIFETIME = int(scale_timeout(120))
SETTINGS = {
    "https": "acme",
    "acme_directory": f"https://{GATEWAY}:{acme.DIRECTORY_PORT}/dir",
    "server_name": NAMES[0],
    "server_aliases": json.dumps(NAMES[1:]),
    "redirect_aliases": "true",
    "https_hsts": "60",
    "web_sources": json.dumps([GATEWAY]),  # the tests ask each node for its certificate
}
DATA = [word for key, value in SETTINGS.items() for word in ("--data", f"{key}={value}")]


@pytest.fixture(scope="module")
def ca(machines: Machines, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Run pebble, deploy with ACME, and return the folder with pebble's log and root certificate."""
    folder = tmp_path_factory.mktemp("pebble")
    listen = f"{GATEWAY}:{acme.DIRECTORY_PORT}"
    acme.write_pebble_config(folder, listenAddress=listen, httpPort=80, certificateValidityPeriod=LIFETIME)
    dns = (f"-dns01={acme.DNS}", f"-defaultIPv4={VIP}", "-defaultIPv6=", "-http01=", "-https01=", "-tlsalpn01=")
    commands = (("pebble-challtestsrv", *dns), ("pebble", f"-config={folder}/pebble.json", f"-dnsserver={acme.DNS}"))
    environment = {**os.environ, "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_AUTHZREUSE": "0"}
    with ExitStack() as stack:
        stack.callback(machines.spoil, failed=True)
        for command in commands:
            log = stack.enter_context((folder / f"{command[0]}.log").open("w"))
            process = subprocess.Popen(build_hub_command(*command), stdout=log, stderr=log, env=environment)
            stack.callback(process.wait)
            stack.callback(process.kill)
        nodes.converge("deploy.py", *DATA)
        trust = f"echo '{(folder / 'ca.pem').read_text()}' > /usr/local/share/ca-certificates/pebble.crt"
        nodes.everywhere(f"{trust}; update-ca-certificates; sync")
        root = nodes.lab("run", "curl", "-sk", f"https://127.0.0.1:{acme.MANAGEMENT_PORT}/roots/0")
        (folder / "root.pem").write_text(root)
        yield folder


def count_orders(ca: Path) -> int:
    return (ca / "pebble.log").read_text().count("Added order")


def fetch_chain(ca: Path, node: str, name: str = NAMES[0]) -> str:
    """Return the chain that a node serves, or an empty string if it is not valid for ``name``."""
    check = f"-verify_return_error -CAfile {ca}/root.pem -verify_hostname {name} -servername {name} -showcerts"
    request = f"openssl s_client -connect {nodes.ADDRESSES[node]}:443 {check} </dev/null 2>/dev/null"
    output = nodes.lab("run", "sh", "-c", f'text=$({request}) && echo "$text"', check=False)
    return output[output.find("-----BEGIN") : output.rfind("END CERTIFICATE")]


def wait_for_new_chain(ca: Path, old: str, seconds: float, skipped: str = "") -> str:
    """Wait until all nodes but ``skipped`` serve one valid chain other than ``old``, and return it."""
    names = [name for name in nodes.ADDRESSES if name != skipped]
    nodes.wait_until(
        lambda: any(fetch_chain(ca, name) not in ("", old) for name in names), seconds, "a new certificate"
    )

    def is_same_everywhere() -> bool:
        chains = {fetch_chain(ca, node, name) for node in names for name in NAMES}
        return len(chains) == 1 and not chains & {"", old}

    print(f"all nodes served it after {nodes.wait_until(is_same_everywhere, 60, 'all nodes serve it'):.0f} s")
    return fetch_chain(ca, names[0])


def fetch_headers(url: str) -> str:
    return nodes.lab("run", "curl", "-skI", "--connect-to", f"::{VIP}:", url)


@contextmanager
def drop_packets(rule: str) -> Iterator[None]:
    """Drop the packets that the CA sends and that match an nft ``rule``."""
    chain = f"chain output {{ type filter hook output priority 0; {rule} drop; }}"
    nodes.lab("run", "nft", f"table inet acme-test {{ {chain}; }}")
    try:
        yield
    finally:
        nodes.lab("run", "nft", "delete table inet acme-test")


def test_no_acme_certificate_is_ordered_before_dns_resolves_and_status_explains_why(ca: Path) -> None:
    report = "cat /run/webha/acme.json"
    nodes.wait_until(lambda: "waiting for DNS" in nodes.on(nodes.find_active_node(), report), 60, "the report")
    status = nodes.pyinfra("tasks/status.py", *DATA)
    assert status.code == 0, status.text
    assert "self-signed certificate for now: waiting for DNS: www.example.org has no address" in status.text
    assert count_orders(ca) == 0
    assert " 200" in fetch_headers(f"http://{NAMES[0]}/")
    assert "strict-transport-security" not in fetch_headers(f"https://{NAMES[0]}/").lower()


def test_first_acme_certificate_covers_the_server_name_and_its_alias(ca: Path) -> None:
    with Client("https") as client:
        nodes.everywhere(f"sed -i '1i {VIP} {' '.join(NAMES)}' /etc/hosts; sync")
        wait_for_new_chain(ca, "", 90)
    assert (client.failed, count_orders(ca)) == (0, 1)
    assert f"Location: https://{NAMES[0]}/a" in fetch_headers(f"http://{NAMES[0]}/a")
    assert f"location: https://{NAMES[0]}/a%20b?c=%3f" in fetch_headers(f"https://{NAMES[1]}/a%20b?c=%3f").lower()
    assert "strict-transport-security: max-age=60" in fetch_headers(f"https://{NAMES[0]}/").lower()
    exposed = f"find /var/lib/webha/acme {nodes.DOCROOT}/.webha-acme -perm /077 -o ! -user root"
    assert set(nodes.everywhere(exposed).values()) == {""}
    status = nodes.pyinfra("tasks/status.py", *DATA)
    assert (status.code, "certificate for example.org, www.example.org until" in status.text) == (0, True), status.text


def test_nodes_renew_the_acme_certificate_without_a_failed_request(ca: Path) -> None:
    with Client("https") as client:
        wait_for_new_chain(ca, fetch_chain(ca, "nodoha"), 150)
    print(f"{client.failed} of {client.sent} requests failed")
    assert (client.failed, count_orders(ca)) == (0, 2)


def test_acme_rotation_replaces_the_certificate_on_all_nodes(ca: Path) -> None:
    old = fetch_chain(ca, "nodoha")
    nodes.converge("tasks/rotate.py", "--data", "part=acme", *DATA)
    assert not {fetch_chain(ca, node) for node in nodes.ADDRESSES} & {"", old}


def test_remaining_nodes_renew_the_certificate_after_a_power_cut_during_an_acme_order(ca: Path) -> None:
    active, old, orders = nodes.find_active_node(), fetch_chain(ca, "nodoha"), count_orders(ca)
    with drop_packets("tcp dport 80"):  # the CA's validation hangs, so the order stays open
        nodes.wait_until(lambda: count_orders(ca) > orders, 150, "an order begins", 0.1)
        nodes.lab("cut", active)
    wait_for_new_chain(ca, old, 150, skipped=active)
    assert count_orders(ca) == orders + 2
    nodes.lab("boot", active)
    wait_for_new_chain(ca, old, 60)


def test_unreachable_acme_ca_is_reported_before_the_certificate_expires(ca: Path) -> None:
    old, state = fetch_chain(ca, "nodoha"), "cat /run/webha-watch/state.json"
    with drop_packets(f"tcp sport {acme.DIRECTORY_PORT}"):
        nodes.wait_until(
            lambda: "was not renewed: the CA at" in nodes.on(nodes.find_active_node(), state), 150, "the problem"
        )
        assert fetch_chain(ca, "nodoha") == old
    wait_for_new_chain(ca, old, 90)
    nodes.wait_until(lambda: '"acme"' not in nodes.on(nodes.find_active_node(), state), 60, "the problem is gone")


@pytest.mark.usefixtures("ca")
def test_second_acme_deploy_changes_nothing_and_turning_acme_off_removes_its_files() -> None:
    nodes.wait_for_healthy_cluster()
    assert nodes.converge("tasks/apache.py", *DATA).converged
    nodes.converge("tasks/apache.py")
    assert set(
        nodes.everywhere("ls -d /var/lib/webha/acme /etc/systemd/system/webha-acme* 2>/dev/null || :").values()
    ) == {""}
    assert " 200" in fetch_headers(f"https://{VIP}/")
