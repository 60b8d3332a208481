"""Orders with the real dehydrated at a real CA, Pebble, on the loopback interface."""

import io
import json
import os
import shutil
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from tests.lab.acme import write_pebble_config
from tests.unit.stubs import fake_program
from webha_node.acme import dehydrated, dns_check, program, renewal
from webha_node.acme.bundle import read_bundle
from webha_node.system.commands import wait_until

pytestmark = pytest.mark.skipif(
    not (shutil.which("pebble") and shutil.which("dehydrated")), reason="needs Debian's packages pebble and dehydrated"
)
MAIN, ALIAS, FORBIDDEN = "www.example.org", "example.org", "example.net"
HOUR, DAY = 3600, 86400


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    """Run Pebble, its DNS server, and the web server that it validates names at."""
    folder = tmp_path_factory.mktemp("pebble")
    challenges = folder / ".well-known/acme-challenge"
    challenges.mkdir(parents=True)
    with ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(4)]
    listen, dns, management = (f"127.0.0.1:{port}" for port in ports[1:])
    with ExitStack() as stack:
        options = {"httpPort": ports[0], "domainBlocklist": [FORBIDDEN], "certificateValidityPeriod": 90 * DAY}
        write_pebble_config(folder, listenAddress=listen, managementListenAddress="", **options)
        unused = ("-defaultIPv6=", "-http01=", "-https01=", "-tlsalpn01=")
        environment = {**os.environ, "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_VA_NOSLEEP": "1"}
        environment["PEBBLE_AUTHZREUSE"] = "100"  # percent; at 0, Pebble still reuses one authorization in a hundred
        log = stack.enter_context((folder / "log").open("w"))
        for command in (
            (sys.executable, "-m", "http.server", "-b", "127.0.0.1", "-d", str(folder), str(ports[0])),
            ("pebble-challtestsrv", f"-dns01={dns}", f"-management={management}", *unused),
            ("pebble", f"-config={folder}/pebble.json", f"-dnsserver={dns}"),
        ):
            process = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log, env=environment))
            stack.callback(process.kill)
        stack.enter_context(pytest.MonkeyPatch.context()).setenv("CURL_CA_BUNDLE", str(folder / "ca.pem"))
        directory = f"https://{listen}/dir"
        assert wait_until(lambda: not dehydrated.describe_ca_problem(directory), 60, 0.2), (folder / "log").read_text()
        yield SimpleNamespace(directory=directory, challenges=challenges, dns_management=management)


class Node:
    """The active node, with a clock that a test can advance."""

    def __init__(self, root, ca):
        self.root, self.ca, self.offset = root, ca, 0
        self.names, self.without_dns = [MAIN, ALIAS], set()
        self._change_dns("clear-a", host=ALIAS)

    def _change_dns(self, action, **fields):
        url = f"http://{self.ca.dns_management}/{action}"
        subprocess.run(["curl", "-fs", "--noproxy", "*", "-m", "20", "-d", json.dumps(fields), url], check=True)

    def hide_alias_from_ca(self):
        """Make the CA's challenge fail, although the node's own check of the name passes."""
        self._change_dns("add-a", host=ALIAS, addresses=["127.0.0.2"])
        # The CA's clock does not advance, so its authorizations never expire. A new account has none.
        shutil.rmtree(program.CertificateManager(self.values).shared_dir / "accounts", ignore_errors=True)

    @property
    def values(self):
        return program.Values("127.0.0.1", str(self.root), " ".join(self.names), "127.0.0.1", self.ca.directory)

    @property
    def bundle(self):
        return read_bundle(program.LOCAL_BUNDLE_PATH)

    def run(self, after=0):
        """Start the service again ``after`` some seconds, and return its first report."""
        self.offset += after
        return program.CertificateManager(self.values).run_once()


@pytest.fixture
def node(ca, tmp_path, monkeypatch):
    node = Node(tmp_path, ca)
    (tmp_path / ".webha-release").touch()
    monkeypatch.setattr(program, "LOCAL_BUNDLE_PATH", tmp_path / "local/site.pem")
    monkeypatch.setattr(dehydrated, "CHALLENGE_DIR", ca.challenges)
    monkeypatch.setattr(
        program, "time", SimpleNamespace(time=lambda: time.time() + node.offset, monotonic=time.monotonic)
    )
    monkeypatch.setattr(dns_check, "_resolve_name", lambda name: set() if name in node.without_dns else {"127.0.0.1"})
    monkeypatch.setattr(program.CertificateManager, "_reload_apache_if_outdated", lambda *_: None)
    return node


def test_missing_first_acme_certificate_is_reported_as_a_problem_only_after_an_hour(node):
    node.without_dns = {MAIN, ALIAS}
    assert node.run().problem == ""
    assert node.run(after=HOUR).problem.startswith(f"no certificate for {MAIN}, {ALIAS}: waiting for DNS")


def test_domain_omitted_from_a_renewed_certificate_is_a_problem_until_it_is_covered_again(node):
    assert node.run().problem == ""
    node.without_dns = {MAIN}
    problem = f"no certificate for {MAIN}: waiting for DNS: {MAIN} has no address"
    assert node.run(after=76 * DAY).problem == problem
    assert node.bundle.names == {ALIAS}
    node.without_dns, node.offset = set(), 77 * DAY
    assert node.run().problem == ""
    assert node.bundle.names == {MAIN, ALIAS}


def test_domains_that_the_ca_refuses_do_not_block_a_certificate_for_the_other_domains(node):
    node.names.append(FORBIDDEN)  # refused with the order
    node.hide_alias_from_ca()  # refused at its challenge
    node.run()
    first = node.bundle
    assert first.names == {MAIN}
    problem = node.run(after=HOUR).problem
    assert problem.startswith(f"no certificate for {ALIAS}, {FORBIDDEN}: the CA refused {FORBIDDEN}: ")
    assert f"the CA refused {ALIAS}: " in problem
    assert node.bundle == first, "a retry must not use up the CA's limit for duplicate certificates"
    node.names.remove(FORBIDDEN)
    node.run(after=61 * DAY)
    assert (node.bundle != first, node.bundle.names) == (True, {MAIN})


def test_domain_that_the_ca_refuses_at_renewal_is_dropped_before_the_certificate_expires(node):
    node.run()
    first = node.bundle
    node.hide_alias_from_ca()
    assert f"was not renewed: the CA refused {ALIAS}" in node.run(after=64 * DAY).problem
    assert node.bundle == first
    assert node.run(after=12 * DAY).problem.startswith(f"no certificate for {ALIAS}: the CA refused")
    assert node.bundle.names == {MAIN}


def test_forced_renewal_replaces_the_certificate_or_reports_the_reason_for_failing(node, tmp_path, monkeypatch, capsys):
    def request(**fields):
        monkeypatch.setattr("sys.stdin", io.StringIO(json.dumps(fields)))
        renewal.main(node.values)

    fake_program(tmp_path, "systemctl", "exit 0")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(renewal, "DISTRIBUTION_TIMEOUT_SECONDS", 0)
    node.run()
    first = node.bundle
    request()
    second = node.bundle
    assert (second != first, second.names) == (True, first.names)
    assert capsys.readouterr().out.endswith(f"{renewal.FINGERPRINT_PREFIX}{second.fingerprint}\n")
    monkeypatch.setattr(renewal.apache, "fetch_served_certificate", lambda _: first.der)
    with pytest.raises(SystemExit, match="does not serve the new certificate"):
        request(fingerprint=second.fingerprint)
    monkeypatch.setattr(renewal.apache, "fetch_served_certificate", lambda _: second.der)
    request(fingerprint=second.fingerprint)
    node.hide_alias_from_ca()
    with pytest.raises(SystemExit, match=f"was not replaced: the CA refused {ALIAS}"):
        request()
    assert (node.bundle, node.run().problem) == (second, "")
