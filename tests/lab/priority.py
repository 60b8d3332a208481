"""The order of the lab tests.

The core tests always run, and come first. The rest are sorted by their distance from the changed files, then by
importance. In a run with a time limit, that list starts at another module with every commit.
"""

from functools import cache
from pathlib import Path

import pytest

from lab.layout import STATE_DIR
from lab.patience import is_cpu_starved
from tests.lab import change_distance, rotation

GREEN = STATE_DIR / "green"  # the commit of this machine's last run in which every test passed

# The most important first: data loss and outages, then what visitors see, then operators' tasks.
MODULES = (
    *(
        "first_run",
        "deploy",
        "status",
        "network_exposure",
        "protection",
        "backups",
        "cloud",
        "cloud_deploy",
        "faults",
        "attack",
        "site",
        "daily_work",
        "several_sites",
        "object_cache",
        "php_proxy",
        "single_server",
    ),
    *(
        "power_cuts",
        "brick_repair",
        "torn_state_files",
        "web_tier",
        "uploads",
        "failover",
        "load_balancer",
        "acme_on_nodes",
        "public_network",
        "fencing",
        "node_down",
        "recover",
        "recover_unverified",
        "advice",
        "replace",
        "admin_actions",
        "keys",
        "old_cluster",
        "https",
        "lock",
        "team",
        "outcomes",
        "upkeep",
        "reboots",
        "alerts",
        "metrics",
        "status_page",
        "refusals",
        "foreign_resources",
        "unit_privileges",
        "point_in_time",
        "php",
        "wheel",
        "command_line",
        "manual",
        "disaster_recovery",
        "release_upgrade",
    ),
    *(
        "large_rows",
        "cluster",
        "wordpress",
        "updates",
        "backups_remote",
        "settings_in_daemons",
        "cloud_errors",
        "cloud_new_folder",
        "foreign_database",
        "bare_node_refusals",
        "backup_failures",
        "site_import",
        "detach",
        "large_sites",
        "acme",
    ),
    *("disaster_recovery_new_addresses", "reset", "lab", "lab_saves", "lab_variants"),
)
_FIRST = ("bare_node_refusals", "first_run")  # the first core tests, while the nodes are still bare
_LAST = "cloud"  # the last core test: it needs no cluster, and would compete with one for CPU time
# Not core on a CPU-starved machine: secondary tests, and those that run on the other Debian release.
_NOT_CORE_WHEN_STARVED = {
    "trixie": ("test_bare_node_refusals.py", "test_secrets_appear_in_no_world_readable_file_journal_or_debug_output"),
    "bookworm": ("test_status.py", "test_network_exposure.py"),
}


def is_core(item: pytest.Item) -> bool:
    if is_cpu_starved() and {item.path.name, item.name} & set(_NOT_CORE_WHEN_STARVED[item.config.getoption("--suite")]):
        return False
    return item.get_closest_marker("core") is not None


def format_test_id(item: pytest.Item) -> str:
    """Return the test's name in the rotation. It includes the Debian release."""
    return f"{item.nodeid} on {item.config.getoption('--suite')}"


def get_sort_key(item: pytest.Item) -> tuple[bool, int, bool, int]:
    """Return the test's sort key."""
    module = item.path.stem.removeprefix("test_")
    position = MODULES.index(module) if module in MODULES else len(MODULES)
    if is_core(item):
        return False, _FIRST.index(module) if module in _FIRST else len(_FIRST), module == _LAST, position
    first = rotation.count_commits() % len(MODULES) if item.config.getoption("--until") else 0
    return True, change_distance.distance(item.path, list_changed_files()), position < first, position


@cache
def list_changed_files() -> frozenset[Path]:
    """Return the files that changed since the last green run, or none if that run is unknown."""
    try:
        commit = GREEN.read_text().strip()
    except (FileNotFoundError, PermissionError):  # only root can read the lab's state
        return frozenset()
    return change_distance.changed_since(commit or "none")
