"""Fixtures for the lab, and the selection and order of its tests. These tests take over the machine's lab.

A test declares the state that it ``needs`` (see tests/lab/states.py). It either leaves that state unchanged or is
marked ``spoils``. After a failure, the next module starts from a saved cluster; after a ``spoils`` test it does so
unless any cluster will do. Any module can therefore run alone and in any order.
"""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from testinfra.host import Host

from lab.variant import PLAIN, VARIANTS
from tests import history
from tests.lab import nodes, patching, priority, rotation
from tests.lab.standin import write
from tests.lab.states import Machines
from tests.lab.tenant import (
    CLOUD_OPTIONS,
    FLOATING_IP,
    allocate_as_administrator,
    close_sessions,
    list_floating_ips,
    list_nodes_allowing_vip,
    query_neutron,
)

patching.prevent()

MACHINES = pytest.StashKey[Machines]()
_SKIPPED = pytest.StashKey[list[str]]()
_IS_LATE = pytest.StashKey[dict[Path, bool]]()  # by module
_EXIT_CODE = pytest.StashKey[int]()
_SPOIL_REASONS = pytest.StashKey[set[str]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", choices=("trixie", "bookworm"), default="trixie", help="the Debian of the lab's nodes")
    parser.addoption("--variant", choices=tuple(VARIANTS), default=PLAIN, help="what kind of machines they are")
    parser.addoption("--part", choices=("core", "rest"), help="only the core tests, or only the rest")
    parser.addoption(
        "--until", type=float, help="start only modules that are likely to end by this second of the monotonic clock"
    )
    parser.addoption("--since", metavar="COMMIT", help="only list the modules that have not passed since this commit")
    parser.addoption("--left", type=Path, help="a file that takes the names of what there was no time for")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_SKIPPED] = []
    config.stash[_IS_LATE] = {}
    recorder = history.Recorder(config.rootpath / "tests/lab", rotation.format_history_name, records_commit=True)
    config.pluginmanager.register(recorder)
    config.stash[_SPOIL_REASONS] = set()
    for marker in (
        "needs(state): what the nodes have to be: bare, deployed, or any cluster (tests/lab/states.py)",
        "spoils: leaves them otherwise",
        "core: runs before the rotation, with a later time limit (tests/lab/priority.py)",
    ):
        config.addinivalue_line("markers", marker)


@pytest.hookimpl(trylast=True)  # after the selection by -m and -k
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    has_unit_tests = any(item.path.is_relative_to(nodes.ROOT / "tests/unit") for item in items)
    if has_unit_tests and not config.getoption("--collect-only"):  # see patching.py
        raise pytest.UsageError("tests/unit and tests/lab cannot run in one process. Name one, or run script/test")
    if commit := config.getoption("--since"):
        _list_modules_not_passed(config, items, commit)
    part = config.getoption("--part")
    selected = [item for item in items if part is None or (part == "core") == priority.is_core(item)]
    selected_set = set(selected)
    if deselected := [item for item in items if item not in selected_set]:
        config.hook.pytest_deselected(items=deselected)
    core = sorted(filter(priority.is_core, selected), key=priority.get_core_position)
    rest = [item for item in selected if not priority.is_core(item)]
    items[:] = core + (rotation.sort_by_urgency(rest) if config.getoption("--until") else rest)


def _list_modules_not_passed(config: pytest.Config, items: list[pytest.Item], commit: str) -> None:
    """Print the modules instead of running tests. The exit code is 1 if there are any."""
    if history.run_git("rev-parse", "--verify", "--end-of-options", f"{commit}^{{commit}}") is None:
        raise pytest.UsageError(f"--since {commit}: this repository has no such commit; git log lists them")
    lines = rotation.describe_modules_not_passed(items, commit)
    count = f"{len(lines)} of {len({item.path for item in items})}"
    for line in (*lines, f"{count} modules have not passed on {config.getoption('--suite')} since {commit}."):
        config.get_terminal_writer().line(line)
    config.stash[_EXIT_CODE] = int(bool(lines))
    items.clear()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Put the nodes into the state that the test needs. Skip a module that would not end in time."""
    until, is_late = item.config.getoption("--until"), item.config.stash[_IS_LATE]
    if until and item.path not in is_late:
        is_late[item.path] = time.monotonic() + rotation.estimate_seconds(item.path, item.session.items) > until
    if is_late.get(item.path):
        item.config.stash[_SKIPPED].append(f"{item.nodeid} on {item.config.getoption('--suite')}")
        pytest.skip(history.NO_TIME_LEFT)
    needs = item.get_closest_marker("needs")
    if needs:
        _get_machines(item.config).ensure_state(needs.args[0])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    report = yield
    if report.when == "teardown":  # reported after pytest_runtest_teardown has checked
        if report.failed and MACHINES in item.config.stash:
            item.config.stash[MACHINES].spoil(failed=True)
    elif report.failed or item.path.stem.startswith("test_lab"):  # the lab's own tests replace the nodes
        item.config.stash[_SPOIL_REASONS].add("failed")
    elif item.get_closest_marker("spoils"):
        item.config.stash[_SPOIL_REASONS].add("spoils")
    return report


def pytest_exception_interact(node: pytest.Item, report: pytest.TestReport) -> None:
    """Print a failure immediately, because a long run may never reach its summary."""
    terminal = node.config.pluginmanager.getplugin("terminalreporter")
    terminal.write_line("")
    terminal.write_line(f"{report.nodeid}, {report.when}:")
    terminal.write_line(report.longreprtext[-3000:])


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Iterator[None]:
    """Invalidate a spoiled state once the module's fixtures have been torn down."""
    result = yield
    stash = item.config.stash
    if stash[_SPOIL_REASONS] and (nextitem is None or nextitem.path != item.path):
        if MACHINES in stash:
            stash[MACHINES].spoil(failed="failed" in stash[_SPOIL_REASONS])
        stash[_SPOIL_REASONS].clear()
    return result


def pytest_sessionfinish(session: pytest.Session) -> None:
    stash = session.config.stash
    session.exitstatus = stash.get(_EXIT_CODE, session.exitstatus)
    if MACHINES in stash:
        stash[MACHINES].end()
    file = session.config.getoption("--left")
    if file:
        file.write_text(json.dumps([*json.loads(file.read_text() or "[]"), *stash[_SKIPPED]]))


def _get_machines(config: pytest.Config) -> Machines:
    if MACHINES not in config.stash:
        configured_archive = os.environ.get("WEBHA_DRUPAL_ARCHIVE")
        archive = (
            Path(configured_archive) if configured_archive else write(Path("/var/cache/webha-lab/drupal-stand-in.tar"))
        )
        machines = Machines(config.getoption("--suite"), config.getoption("--variant"), archive)
        machines.begin()
        config.stash[MACHINES] = machines
    return config.stash[MACHINES]


@pytest.fixture(scope="session")
def machines(pytestconfig: pytest.Config) -> Machines:
    return _get_machines(pytestconfig)


@pytest.fixture(scope="session")
def suite(machines: Machines) -> str:
    return machines.suite


@pytest.fixture(scope="session")
def archive(machines: Machines) -> Path:
    return machines.archive


@pytest.fixture(params=sorted(nodes.ADDRESSES))
def node(request: pytest.FixtureRequest) -> Host:
    return nodes.get_testinfra_host(str(request.param))


@pytest.fixture
def first_node() -> Host:
    return nodes.get_testinfra_host("nodoha")


@pytest.fixture(scope="module", autouse=True)
def _close_cloud_sessions() -> Iterator[None]:
    """Log out of OpenStack after each module, because the next one may replace the lab and its network."""
    yield
    close_sessions()


@pytest.fixture(scope="module")
def cloud(machines: Machines) -> None:
    """A lab with an OpenStack that has no managed resources. The nodes may be bare or deployed."""
    nodes.lab("up", "--suite", machines.suite, "--variant", machines.variant, "--cloud", timeout=900)
    query_neutron("[n.delete_port(port.id) for port in n.ports(name='theirs')]", "lab-admin")  # left by an earlier run
    allocate_as_administrator()
    nodes.converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *CLOUD_OPTIONS)


@pytest.fixture
def associated_floating_ip(cloud: None) -> None:  # noqa: ARG001 (needed before)
    if list_floating_ips().get(FLOATING_IP) != nodes.VIP or list_nodes_allowing_vip() != set(nodes.ADDRESSES):
        nodes.converge("tasks/cloud.py", *CLOUD_OPTIONS)
