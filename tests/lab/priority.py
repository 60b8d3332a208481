"""Which of the lab's tests come first: the core, which always runs; then those near to what was changed, those that
the last run had no time for, and the most valuable.
"""

import json
from functools import cache
from pathlib import Path

import pytest

from lab.layout import STATE_DIR
from lab.patience import is_cpu_starved
from tests.lab import change_distance

LEFT = STATE_DIR / "left"  # the names of the tests that this machine's last run had no time for
GREEN = STATE_DIR / "green"  # the commit of this machine's last run in which every test passed

# The most valuable first: what loses data or shuts a site, then what a visitor sees, then what an operator does.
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
        "single_server",
    ),
    *(
        "web_tier",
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
        "https",
        "lock",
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
_FIRST = ("bare_node_refusals", "first_run")  # of the core: on nodes that are still bare
_LAST = "cloud"  # of the core: it needs no cluster, and the two would share the processors
# Of the rest on a starved machine: what is no layer's main test, and what runs on the other Debian.
_SPARED = {
    "trixie": ("test_bare_node_refusals.py", "test_secrets_appear_in_no_world_readable_file_journal_or_debug_output"),
    "bookworm": ("test_status.py", "test_network_exposure.py"),
}


def core(item: pytest.Item) -> bool:
    if is_cpu_starved() and {item.path.name, item.name} & set(_SPARED[item.config.getoption("--suite")]):
        return False
    return item.get_closest_marker("core") is not None


def name(item: pytest.Item) -> str:
    """Return what the test is called among those that were left out: it may have run on the other Debian."""
    return f"{item.nodeid} on {item.config.getoption('--suite')}"


def place(item: pytest.Item) -> tuple[bool, int, bool, int]:
    """Return by what the tests are sorted."""
    module = item.path.stem.removeprefix("test_")
    if core(item):
        return False, _FIRST.index(module) if module in _FIRST else len(_FIRST), module == _LAST, MODULES.index(module)
    return True, change_distance.distance(item.path, changed()), name(item) not in left(), MODULES.index(module)


@cache
def left() -> frozenset[str]:
    return frozenset(json.loads(LEFT.read_text())) if LEFT.exists() else frozenset()


@cache
def changed() -> frozenset[Path]:
    """Return the files that differ from those of the last green run; none where it is not known here."""
    return change_distance.changed_since(GREEN.read_text().strip() or "none") if GREEN.exists() else frozenset()
