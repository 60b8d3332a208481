"""The core lab tests, which always run and come first. tests/lab/rotation.py orders the rest."""

import pytest

from lab.patience import is_cpu_starved

# The first two need bare nodes, and the next ones an unspoiled cluster. The last needs no cluster, and would compete
# with one for CPU time.
_CORE_ORDER = (
    *("bare_node_refusals", "first_run", "deploy", "status", "network_exposure", "protection", "backups", "faults"),
    *("faulty_node", "site", "daily_work", "single_server", "*", "reset", "cloud"),
)
# Not core on a CPU-starved machine: secondary tests, and those that run on the other Debian release.
_NOT_CORE_WHEN_STARVED = {
    "trixie": ("test_bare_node_refusals.py", "test_secrets_appear_in_no_world_readable_file_journal_or_debug_output"),
    "bookworm": ("test_status.py", "test_network_exposure.py"),
}


def is_core(item: pytest.Item) -> bool:
    if is_cpu_starved() and {item.path.name, item.name} & set(_NOT_CORE_WHEN_STARVED[item.config.getoption("--suite")]):
        return False
    return item.get_closest_marker("core") is not None


def get_core_position(item: pytest.Item) -> int:
    module = item.path.stem.removeprefix("test_")
    return _CORE_ORDER.index(module if module in _CORE_ORDER else "*")
