"""Every fact, tested with output captured on real nodes and with truncated copies of it."""

import json
import re
import subprocess

import pytest
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import FactProcessError
from pyinfra_cli.util import json_encode

from webha.apache.facts import WebConfiguration
from webha.backup.facts import RepositoryListing
from webha.cloud.facts import OutsideVisit
from webha.fencing.sbd import Sbd
from webha.ground.fact import Probe
from webha.machine.resources import NodeResources
from webha.object_cache.facts import OutdatedCaches
from webha.programs.facts import ProgramValues
from webha.recover.facts import Survivor
from webha.replace.facts import ClusterMembership, HealthPage, Readiness
from webha.upkeep.facts import PendingUpdates, PythonWorks, ReleaseUpgradeReadiness
from webha.vip.facts import PublicLinkProblem

from .captured_facts import BARE, CAPTURED, CONVERGED, FACTS, SUITES, parse_capture, read_capture


def list_fact_classes():
    """Return every fact class that a layer defines."""
    pending, classes = [Probe], set()
    while pending:
        for subclass in pending.pop().__subclasses__():
            pending.append(subclass)
            if subclass.__module__.startswith("webha.") and subclass.__module__.endswith(".facts"):
                classes.add(subclass)
    return classes


# These have no capture of their own: ClusterMembership combines other facts' output, and the rest print nothing or the
# output of this project's programs.
FACTS_WITHOUT_CAPTURE = {WebConfiguration, NodeResources} | {
    OutsideVisit,
    HealthPage,
    ClusterMembership,
    OutdatedCaches,  # prints only the site names that it was given
    PythonWorks,
    Readiness,
    ReleaseUpgradeReadiness,
    PendingUpdates,
    PublicLinkProblem,
    ProgramValues,
    RepositoryListing,  # tested with the real restic
    Sbd,
    Survivor,
}


def test_test_data_includes_command_output_recorded_on_nodes_before_and_after_a_deploy():
    assert CONVERGED
    assert BARE


@pytest.mark.parametrize("suite", SUITES)
def test_every_pyinfra_fact_has_sample_output_recorded_on_real_nodes(suite):
    assert {path.stem for path in (CAPTURED / suite).iterdir()} == set(FACTS)
    assert list_fact_classes() - FACTS_WITHOUT_CAPTURE == {fact_class for fact_class, _ in FACTS.values()}


@pytest.mark.parametrize("fact_class", sorted(list_fact_classes(), key=lambda cls: cls.__name__))
def test_every_pyinfra_fact_has_none_as_its_default_value(fact_class):
    assert fact_class.default() is None
    assert fact_class().default() is None


@pytest.mark.parametrize("name", FACTS)
def test_shell_command_of_every_pyinfra_fact_has_valid_syntax(name):
    fact_class, arguments = FACTS[name]
    command = fact_class().command(**arguments)
    assert not isinstance(command, StringCommand)
    subprocess.run(["sh", "-n"], input=command, text=True, check=True)


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("suite", SUITES)
def test_recorded_sample_output_covers_every_command_that_its_pyinfra_fact_runs(suite, name):
    fact_class, arguments = FACTS[name]
    sections = re.findall(r"(?<!\")'@@webha-begin ([^']+)'", fact_class().command(**arguments))  # skips nested probes
    assert re.findall(r"^@@webha-begin (.+)$", read_capture(suite, name), re.MULTILINE) == sections


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("suite", SUITES)
def test_pyinfra_fact_never_returns_a_value_from_truncated_command_output(suite, name):
    output = read_capture(suite, name).rstrip("\n")
    parser = FACTS[name][0]()
    ends = set(range(0, len(output), max(1, len(output) // 60)))
    for mark in re.finditer(r"^(\|?)@@webha-(begin|end)\b.*", output, re.MULTILINE):
        ends |= {mark.start() - 1, mark.start(), mark.end() - 1, mark.end()}
        if not mark[1]:  # a nested probe's markers are cut only at line boundaries
            ends |= {
                mark.start() + offset
                for word in re.finditer(r"\S+", mark[0])
                for offset in (*word.span(), word.end() - 1)
            }
    for end in sorted(end for end in ends if 0 <= end < len(output)):
        try:
            value = parser.process(output[:end].splitlines())
        except FactProcessError:
            continue
        assert value is None, output[:end]


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("suite", CONVERGED)
def test_pyinfra_can_print_every_fact_as_json(suite, name):
    shown = json.dumps(parse_capture(suite, name), default=json_encode)
    assert json.loads(shown) is not None or name == "account"


def test_site_state_printed_as_json_omits_the_database_password_hash():
    assert "password_hash" not in json.dumps(parse_capture(CONVERGED[0], "drupal"), default=json_encode)


@pytest.mark.parametrize("name", FACTS)
@pytest.mark.parametrize("output", [[], [""], ["bash: command not found"], ["@@webha-begin x", "@@webha-end x 0"]])
def test_every_pyinfra_fact_raises_an_error_on_empty_or_unrelated_command_output(name, output):
    with pytest.raises(FactProcessError):
        FACTS[name][0]().process(output)


@pytest.mark.parametrize(
    ("name", "section"),
    [
        *(("galera", section) for section in ("unit", "grastate", "databases", "configured", "running")),
        *(("cluster", section) for section in ("units", "key", "configuration")),
        ("cib", "cib"),
        ("directories", "/etc"),
        ("directories", "/nonexistent"),
        ("files", "files"),
        ("hosts", "hosts"),
        ("units", "units"),
    ],
)
@pytest.mark.parametrize("has_output", [True, False], ids=["said", "silent"])
@pytest.mark.parametrize("suite", CONVERGED)
def test_pyinfra_fact_raises_an_error_instead_of_an_empty_result_if_a_required_command_fails(
    suite, name, section, has_output
):
    frame = f"@@webha-begin {re.escape(section)}\n(.*?)@@webha-end {re.escape(section)} 0"
    broken, count = re.subn(
        frame,
        lambda match: (
            match[0].removesuffix("0") + "1" if has_output else f"@@webha-begin {section}\n@@webha-end {section} 1"
        ),
        read_capture(suite, name),
        flags=re.DOTALL,
    )
    assert count == 1
    with pytest.raises(FactProcessError):
        FACTS[name][0]().process(broken.splitlines())


@pytest.mark.parametrize("section", ["pool", "volumes"])
@pytest.mark.parametrize("suite", CONVERGED)
def test_gluster_timeout_makes_peers_and_volumes_unknown_instead_of_empty(suite, section):
    broken = read_capture(suite, "gluster").replace(f"@@webha-end {section} 0", f"@@webha-end {section} 124")
    assert getattr(FACTS["gluster"][0]().process(broken.splitlines()), section) is None


@pytest.mark.parametrize("section", ["tables", "status"])
@pytest.mark.parametrize("suite", CONVERGED)
def test_database_timeout_makes_the_sites_table_count_unknown_instead_of_zero(suite, section):
    broken = read_capture(suite, "drupal").replace(f"@@webha-end {section} 0", f"@@webha-end {section} 124")
    assert FACTS["drupal"][0]().process(broken.splitlines()).tables is None
