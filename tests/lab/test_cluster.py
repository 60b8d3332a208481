"""Behaviour of Pacemaker, Corosync and systemd-networkd that the deploy relies on, tested on real nodes."""

from collections.abc import Iterator

import pytest

from tests.lab.client import Client
from tests.lab.nodes import (
    ADDRESSES,
    VIP,
    converge,
    everywhere,
    expect_refusal,
    find_active_node,
    lab,
    on,
    wait_for_healthy_cluster,
    wait_until,
)

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

NETWORK = "/etc/systemd/network/50-lab.network"
NETWORKD = "systemd-networkd.service systemd-networkd.socket"


@pytest.fixture
def networkd_node() -> Iterator[str]:
    """The active node, with its interface managed by systemd-networkd as on a cloud image."""
    name = find_active_node()
    settings = f"[Match]\\nName=eth0\\n[Network]\\nLinkLocalAddressing=no\\nAddress={ADDRESSES[name]}/24\\n"
    on(name, f"printf '{settings}' > {NETWORK}; systemctl unmask {NETWORKD}; systemctl start systemd-networkd")
    yield name
    on(name, f"systemctl stop {NETWORKD}; rm -rf {NETWORK} {NETWORK}.d; systemctl mask {NETWORKD}")
    wait_for_healthy_cluster()


def test_restarting_systemd_networkd_keeps_the_virtual_ip_and_fails_no_request(networkd_node: str) -> None:
    """Every systemd upgrade restarts networkd.

    Without the deploy's drop-in, Debian 13 removes the address. Debian 12 does not do so in a container.
    """
    assert "VIP: readiness, guard and handover files" in converge("tasks/vip.py").changed
    assert on(networkd_node, f"grep -c KeepConfiguration=yes {NETWORK}.d/webha.conf") == "1"
    with Client() as client:
        on(networkd_node, "for i in 1 2 3; do systemctl restart systemd-networkd; sleep 2; done")
    assert client.sent >= 20
    assert client.failed == 0
    assert find_active_node() == networkd_node
    assert converge("tasks/vip.py").converged


def test_node_does_not_send_from_the_virtual_ip_after_its_own_ip_is_removed_and_added_again() -> None:
    name = find_active_node()
    own_address = f"{ADDRESSES[name]}/24 dev eth0"
    other = next(address for node, address in ADDRESSES.items() if node != name)
    old_value = on(name, "sysctl -n net.ipv4.conf.eth0.promote_secondaries")
    on(
        name,
        f"sysctl -qw net.ipv4.conf.eth0.promote_secondaries=1; "
        f"ip address del {own_address}; ip address add {own_address}",
    )
    output = on(name, f"ip -4 route get {other}; ip -4 -o address show to {VIP}")
    on(name, f"sysctl -qw net.ipv4.conf.eth0.promote_secondaries={old_value}")
    assert f" src {ADDRESSES[name]} " in output
    assert f" {VIP}/32 " in output
    wait_for_healthy_cluster()


def test_apache_keeps_running_when_its_node_leaves_the_cluster() -> None:
    """One end of a broken link leaves the cluster. Corosync decides which."""
    apache, ends = "pgrep -o -x apache2", ("nodoha2", "nodoha3")
    before = everywhere(apache)

    def list_isolated_nodes() -> list[str]:
        is_isolated = "[ -e /run/webha/stepped-aside ] && ! pgrep -x corosync > /dev/null && echo yes || :"
        return [name for name in ends if on(name, is_isolated) == "yes"]

    try:
        lab("drop", *ends)
        lab("drop", *reversed(ends))
        wait_until(lambda: bool(list_isolated_nodes()), 60, "one has stepped aside")
        assert everywhere(apache) == before
    finally:
        for name in ends:
            lab("undrop", name)
        wait_for_healthy_cluster()
    assert everywhere(apache) == before


def test_pacemaker_property_change_succeeds_while_node_attributes_change_constantly() -> None:
    on("nodoha", "crm_attribute --type crm_config --name cluster-recheck-interval --update 61s")
    attribute = "attrd_updater -n webha-test"
    on(
        "nodoha2",
        (
            f"(for i in $(seq 600); do {attribute} -U $i; sleep 0.2; done) > /dev/null 2>&1 & echo $! > "
            "/run/webha-test.pid"
        ),
    )
    try:
        changed = converge("tasks/cluster.py").changed
    finally:
        on("nodoha2", f"kill $(cat /run/webha-test.pid); rm /run/webha-test.pid; {attribute} -D")
    assert list(changed) == ["Cluster: Pacemaker properties"]


def test_nodes_with_different_debian_versions_are_refused_unless_an_upgrade_is_in_progress() -> None:
    release, upgrade_marker = "/etc/os-release", "/var/lib/webha/upgrade"
    switch_version = "s/VERSION_ID=.*/VERSION_ID=\"'$((25 - $(. /etc/os-release; echo $VERSION_ID)))'\"/"
    on(
        "nodoha2",
        f"cp {release} /run/os-release; sed -i '{switch_version}' /run/os-release; ln -sf /run/os-release {release}",
    )
    try:
        assert "do not work together" in expect_refusal("tasks/cluster.py")
        on("nodoha3", f"echo '# Written by pyinfra-webha' > {upgrade_marker}")
        assert converge("tasks/cluster.py").converged
    finally:
        on("nodoha2", f"ln -sf ../usr/lib/os-release {release}; rm /run/os-release")
        on("nodoha3", f"rm -f {upgrade_marker}")


@pytest.mark.needs("bare")
@pytest.mark.spoils
def test_deploy_refuses_a_node_that_already_has_pacemaker_resources_created_by_someone_else() -> None:
    """The order of the resource's XML attributes must not matter: Pacemaker keeps them as given."""
    install = "apt-get -q update && apt-get -q -y install --no-install-recommends pacemaker pacemaker-cli-utils"
    on("nodoha2", install)
    resource = '<primitive class="ocf" id="ClusterIP" provider="pacemaker" type="Dummy"/>'
    create_resource = f"cibadmin --create --scope resources --xml-text '{resource}' && echo yes || :"
    wait_until(lambda: on("nodoha2", create_resource) == "yes", 90, "Pacemaker takes a resource")
    assert (
        "nodoha2: this node has a cluster with resources that pyinfra-webha did not make (ClusterIP)"
        in expect_refusal("deploy.py")
    )
    assert "ClusterIP" in on("nodoha2", "cibadmin --query --scope resources")
