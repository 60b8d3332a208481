"""The order of the core lab tests, which come first. tests/lab/rotation.py orders the rest."""

import pytest

# The first two need bare nodes, and the next ones an unspoiled cluster. The last needs no cluster, and would compete
# with one for CPU time.
_CORE_ORDER = (
    *("bare_node_refusals", "first_run", "deploy", "status", "network_exposure", "protection", "backups", "faults"),
    *("faulty_node", "site", "daily_work", "single_server", "*", "reset", "cloud"),
)


def is_core(item: pytest.Item) -> bool:
    return item.get_closest_marker("core") is not None


def get_core_position(item: pytest.Item) -> int:
    module = item.path.stem.removeprefix("test_")
    return _CORE_ORDER.index(module if module in _CORE_ORDER else "*")
