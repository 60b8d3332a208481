"""The lab as fixtures, and which of its tests run, in which order. These tests own the machine's lab.

A test names the state that it needs (``needs``, see tests/lab/states.py) and leaves it as it was, or says that it
``spoils`` it: then, and after a failure, the next module begins with a cluster that was kept. So any one runs alone, in
any order.
"""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from testinfra.host import Host

from lab.variant import PLAIN, VARIANTS
from tests.lab import nodes, patching, priority
from tests.lab.standin import write
from tests.lab.states import Machines
from tests.lab.tenant import FLOATING_IP, ON, allocate_as_administrator, allowed, ask, close_sessions, floating

patching.prevent()

MACHINES = pytest.StashKey[Machines]()
_LEFT = pytest.StashKey[list[str]]()
_SPOILT = pytest.StashKey[set[str]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", choices=("trixie", "bookworm"), default="trixie", help="the Debian of the lab's nodes")
    parser.addoption("--variant", choices=tuple(VARIANTS), default=PLAIN, help="what kind of machines they are")
    parser.addoption("--part", choices=("core", "rest"), help="only what always runs, or only the rest")
    parser.addoption("--until", type=float, help="begin nothing but the core after this second of the monotonic clock")
    parser.addoption("--left", type=Path, help="a file that takes the names of what there was no time for")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_LEFT] = []
    config.stash[_SPOILT] = set()
    for marker in (
        "needs(state): what the nodes have to be: bare, deployed, or any cluster (tests/lab/states.py)",
        "spoils: leaves them otherwise",
        "core: runs however late it is (tests/lab/priority.py)",
    ):
        config.addinivalue_line("markers", marker)


@pytest.hookimpl(trylast=True)  # after -m and -k have chosen
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    part = config.getoption("--part")
    chosen = [one for one in items if part is None or (part == "core") == priority.core(one)]
    if dropped := [one for one in items if one not in chosen]:
        config.hook.pytest_deselected(items=dropped)
    items[:] = sorted(chosen, key=priority.place)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Have the nodes as the test needs them, or leave it out where the time is over."""
    until = item.config.getoption("--until")
    if until and time.monotonic() > until and not priority.core(item):
        item.config.stash[_LEFT].append(priority.name(item))
        pytest.skip("no time left")
    needs = item.get_closest_marker("needs")
    if needs:
        _machines(item.config).be(needs.args[0])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    report = yield
    if report.when == "teardown":  # comes after the look below
        if report.failed and MACHINES in item.config.stash:
            item.config.stash[MACHINES].spoil(failed=True)
    elif report.failed or item.get_closest_marker("spoils"):
        item.config.stash[_SPOILT].add("failed" if report.failed else "spoils")
    return report


def pytest_exception_interact(node: pytest.Item, report: pytest.TestReport) -> None:
    """Say at once what failed: the end of a long run is far, and may never come."""
    terminal = node.config.pluginmanager.getplugin("terminalreporter")
    terminal.write_line("")
    terminal.write_line(f"{report.nodeid}, {report.when}:")
    terminal.write_line(report.longreprtext[-3000:])


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Iterator[None]:
    """Forget a state that was spoiled, once the fixtures of the module are gone."""
    result = yield
    stash = item.config.stash
    if stash[_SPOILT] and (nextitem is None or nextitem.path != item.path):
        if MACHINES in stash:
            stash[MACHINES].spoil(failed="failed" in stash[_SPOILT])
        stash[_SPOILT].clear()
    return result


def pytest_sessionfinish(session: pytest.Session) -> None:
    stash = session.config.stash
    if MACHINES in stash:
        stash[MACHINES].end()
    file = session.config.getoption("--left")
    if file:
        file.write_text(json.dumps([*json.loads(file.read_text() or "[]"), *stash[_LEFT]]))


def _machines(config: pytest.Config) -> Machines:
    if MACHINES not in config.stash:
        given = os.environ.get("WEBHA_DRUPAL_ARCHIVE")
        archive = Path(given) if given else write(Path("/var/cache/webha-lab/drupal-stand-in.tar"))
        found = Machines(config.getoption("--suite"), config.getoption("--variant"), archive)
        found.begin()
        config.stash[MACHINES] = found
    return config.stash[MACHINES]


@pytest.fixture(scope="session")
def machines(pytestconfig: pytest.Config) -> Machines:
    return _machines(pytestconfig)


@pytest.fixture(scope="session")
def suite(machines: Machines) -> str:
    return machines.suite


@pytest.fixture(scope="session")
def archive(machines: Machines) -> Path:
    return machines.archive


@pytest.fixture(params=sorted(nodes.ADDRESSES))
def node(request: pytest.FixtureRequest) -> Host:
    return nodes.host(str(request.param))


@pytest.fixture
def first() -> Host:
    return nodes.host("nodoha")


@pytest.fixture(scope="module", autouse=True)
def _close_cloud_sessions() -> Iterator[None]:
    """Log out of OpenStack after each module, because the next one may replace the lab and its network."""
    yield
    close_sessions()


@pytest.fixture(scope="module")
def cloud(machines: Machines) -> None:
    """A lab with a cloud in which nothing is ours; nodes may be bare or deployed, the step does not ask."""
    nodes.lab("up", "--suite", machines.suite, "--variant", machines.variant, "--cloud", timeout=900)
    ask("[n.delete_port(port.id) for port in n.ports(name='theirs')]", "lab-admin")  # an earlier session's
    allocate_as_administrator()
    nodes.converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *ON)


@pytest.fixture
def associated(cloud: None) -> None:  # noqa: ARG001 (needed before)
    if floating().get(FLOATING_IP) != nodes.VIP or allowed() != set(nodes.ADDRESSES):
        nodes.converge("tasks/cloud.py", *ON)
    nodes.lab("forward")
