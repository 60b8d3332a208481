"""Every fact against what its command printed on real nodes, and against that output cut off anywhere."""

import json
import re
import subprocess

import pytest
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import FactProcessError
from pyinfra_cli.util import json_encode

from webha.apache.facts import WebConfiguration
from webha.fencing.sbd import Sbd
from webha.ground.fact import Probe
from webha.machine.resources import NodeResources
from webha.recover.facts import Survivor
from webha.replace.facts import ClusterMembership, HealthPage, Readiness
from webha.upkeep.facts import PendingUpdates, PythonWorks, ReleaseUpgradeReadiness
from webha.vip.facts import PublicLinkProblem

from .captured_facts import BARE, CAPTURED, CONVERGED, FACTS, SUITES, fact, text


def all_facts():
    """Every fact class that a layer defines."""
    waiting, found = [Probe], set()
    while waiting:
        for one in waiting.pop().__subclasses__():
            waiting.append(one)
            if one.__module__.startswith("webha.") and one.__module__.endswith(".facts"):
                found.add(one)
    return found


# Places is made of answers that are captured for other facts; the others are our own programs' words, or none.
ELSEWHERE = {WebConfiguration, NodeResources} | {
    HealthPage,
    ClusterMembership,
    PythonWorks,
    Readiness,
    ReleaseUpgradeReadiness,
    PendingUpdates,
    PublicLinkProblem,
    Sbd,
    Survivor,
}


def test_captured_command_output_exists_for_deployed_and_undeployed_nodes():
    assert CONVERGED
    assert BARE


@pytest.mark.parametrize("suite", SUITES)
def test_every_fact_has_captured_output_from_real_nodes(suite):
    assert {one.stem for one in (CAPTURED / suite).iterdir()} == set(FACTS)
    assert all_facts() - ELSEWHERE == {one for one, _ in FACTS.values()}


@pytest.mark.parametrize("one", sorted(all_facts(), key=lambda one: one.__name__))
def test_every_fact_defaults_to_none(one):
    assert one.default() is None
    assert one().default() is None


@pytest.mark.parametrize("name", FACTS)
def test_every_fact_command_has_valid_shell_syntax(name):
    one, arguments = FACTS[name]
    command = one().command(**arguments)
    assert not isinstance(command, StringCommand)
    subprocess.run(["sh", "-n"], input=command, text=True, check=True)


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("suite", SUITES)
def test_captured_output_has_every_section_that_the_fact_queries(suite, name):
    one, arguments = FACTS[name]
    asked = re.findall(r"(?<!\")'@@webha-begin ([^']+)'", one().command(**arguments))  # not those of a probe inside
    assert re.findall(r"^@@webha-begin (.+)$", text(suite, name), re.MULTILINE) == asked


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("suite", SUITES)
def test_truncated_fact_output_never_yields_a_value(suite, name):
    whole = text(suite, name).rstrip("\n")
    one = FACTS[name][0]()
    ends = set(range(0, len(whole), max(1, len(whole) // 60)))
    for mark in re.finditer(r"^(\|?)@@webha-(begin|end)\b.*", whole, re.MULTILINE):
        ends |= {mark.start() - 1, mark.start(), mark.end() - 1, mark.end()}
        if not mark[1]:  # of a part inside an answer, which is a fact of its own and cut there: the whole line alone
            ends |= {
                mark.start() + one for word in re.finditer(r"\S+", mark[0]) for one in (*word.span(), word.end() - 1)
            }
    for end in sorted(end for end in ends if 0 <= end < len(whole)):
        try:
            value = one.process(whole[:end].splitlines())
        except FactProcessError:
            continue
        assert value is None, whole[:end]


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("suite", CONVERGED)
def test_pyinfra_can_print_every_fact_as_json(suite, name):
    shown = json.dumps(fact(suite, name), default=json_encode)
    assert json.loads(shown) is not None or name == "account"


def test_site_fact_json_omits_the_database_password_hash():
    assert "password_hash" not in json.dumps(fact(CONVERGED[0], "drupal"), default=json_encode)


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("output", [[], [""], ["bash: command not found"], ["@@webha-begin x", "@@webha-end x 0"]])
def test_every_fact_fails_on_empty_or_unrelated_output(name, output):
    with pytest.raises(FactProcessError):
        FACTS[name][0]().process(output)


@pytest.mark.parametrize(
    ("name", "question"),
    [
        *(("galera", one) for one in ("unit", "grastate", "databases", "configured", "running")),
        *(("cluster", one) for one in ("units", "key", "configuration")),
        ("cib", "cib"),
        ("directories", "/etc"),
        ("directories", "/nonexistent"),
        ("files", "files"),
        ("hosts", "hosts"),
        ("units", "units"),
    ],
)
@pytest.mark.parametrize("said", [True, False], ids=["said", "silent"])
@pytest.mark.parametrize("suite", CONVERGED)
def test_fact_fails_instead_of_reporting_nothing_when_a_required_command_fails(suite, name, question, said):
    frame = f"@@webha-begin {re.escape(question)}\n(.*?)@@webha-end {re.escape(question)} 0"
    broken, count = re.subn(
        frame,
        lambda found: (
            found[0].removesuffix("0") + "1" if said else f"@@webha-begin {question}\n@@webha-end {question} 1"
        ),
        text(suite, name),
        flags=re.DOTALL,
    )
    assert count == 1
    with pytest.raises(FactProcessError):
        FACTS[name][0]().process(broken.splitlines())


@pytest.mark.parametrize("question", ["pool", "volumes"])
@pytest.mark.parametrize("suite", CONVERGED)
def test_gluster_timeout_makes_peers_and_volumes_unknown_instead_of_empty(suite, question):
    broken = text(suite, "gluster").replace(f"@@webha-end {question} 0", f"@@webha-end {question} 124")
    assert getattr(FACTS["gluster"][0]().process(broken.splitlines()), question) is None


@pytest.mark.parametrize("question", ["tables", "status"])
@pytest.mark.parametrize("suite", CONVERGED)
def test_database_timeout_makes_the_sites_table_count_unknown_instead_of_zero(suite, question):
    broken = text(suite, "drupal").replace(f"@@webha-end {question} 0", f"@@webha-end {question} 124")
    assert FACTS["drupal"][0]().process(broken.splitlines()).tables is None
