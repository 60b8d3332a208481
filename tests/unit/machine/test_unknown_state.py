"""Facts treat error output from systemd or dpkg as an unknown state, and accept a single name as a string."""

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.cluster.facts import Cluster
from webha.galera.facts import Galera
from webha.gluster.facts import Gluster
from webha.ground.conversions import to_tuple
from webha.ground.probe import BEGIN_MARKER, END_MARKER
from webha.machine import operations as node
from webha.machine.facts import Files, Packages, Units
from webha.machine.state import PackageState
from webha.reset.facts import LayerLeftovers

from ..captured_facts import CONVERGED, read_capture
from ..stubs import execute_operation

NO_SYSTEMD = "System has not been booted with systemd as init system (PID 1). Can't operate."


def replace_answer(suite, name, query, output, status):
    """Return the captured output with the answer to ``query`` replaced."""
    before, _, rest = read_capture(suite, name).partition(f"{BEGIN_MARKER} {query}\n")
    after = rest.partition(f"{END_MARKER} {query} ")[2].partition("\n")[2]
    return f"{before}{BEGIN_MARKER} {query}\n{output}\n{END_MARKER} {query} {status}\n{after}".splitlines()


@pytest.mark.parametrize("suite", CONVERGED)
@pytest.mark.parametrize(
    "bad_answer", [(NO_SYSTEMD, 1), ("sh: 1: systemctl: not found", 127), (NO_SYSTEMD, 0), ("", 0)]
)
@pytest.mark.parametrize(
    ("fact", "name", "query"),
    [(Gluster, "gluster", "glusterd"), (Galera, "galera", "unit"), (Cluster, "cluster", "units")],
)
def test_reading_a_nodes_state_fails_instead_of_guessing_if_systemctl_gives_no_unit_state(
    suite, fact, name, query, bad_answer
):
    active = "\n".join(["active"] * (1 + (name == "cluster")))
    assert fact().process(replace_answer(suite, name, query, active, 0)) is not None
    with pytest.raises(
        FactProcessError, match=r"no answer from systemd|not been booted with systemd|systemctl: not found"
    ):
        fact().process(replace_answer(suite, name, query, *bad_answer))


@pytest.mark.parametrize("suite", CONVERGED)
def test_reading_the_gluster_state_fails_if_the_brick_directory_cannot_be_read(suite):
    with pytest.raises(FactProcessError, match="neither absent nor"):
        Gluster().process(replace_answer(suite, "gluster", "brick", "find: '/gluster': Input/output error", 0))


@pytest.mark.parametrize("suite", CONVERGED)
@pytest.mark.parametrize(("fact", "name"), [(Packages, "packages"), (LayerLeftovers, "remains")])
def test_listing_installed_packages_fails_if_dpkg_query_is_missing_or_broken(suite, fact, name):
    assert (
        fact().process(replace_answer(suite, name, "packages", "dpkg-query: no packages found matching x", 1))
        is not None
    )
    for status in (2, 127):
        with pytest.raises(FactProcessError, match=r"dpkg does not say|dpkg-query: not found"):
            fact().process(replace_answer(suite, name, "packages", "sh: 1: dpkg-query: not found", status))


def test_single_package_unit_or_path_given_as_a_string_is_not_split_into_characters():
    assert to_tuple("bash") == to_tuple(["bash"]) == to_tuple(iter(("bash",))) == ("bash",)
    for fact, argument in ((Packages, "names"), (Units, "names"), (Files, "paths")):
        assert fact().command(**{argument: "bash"}) == fact().command(**{argument: ("bash",)})
    outcome = execute_operation(node.packages, "bash", facts={Packages: PackageState(frozenset(), False, False)})
    assert outcome.text.endswith("webha bash")
