"""Each site's share of a node, and the space that the volume leaves for the database."""

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from webha.gluster.reserve import choose_percent
from webha.ground.manifest import UNIT_DIR
from webha.layers.lists import list_managed_paths, list_site_parts
from webha.machine.site_limits import SiteLimits, choose_site_limits
from webha.machine.sizing import Resources, choose_sizes
from webha.settings.schema import Settings

from ..prepared import FURTHER_SITES, prepare


@pytest.mark.parametrize("further_sites", [None, {}])
def test_single_site_has_no_limits(further_sites):
    data = Settings({"further_sites": further_sites})
    assert choose_site_limits(data, choose_sizes(Resources(1967, 2), data)) == SiteLimits()


@given(st.sampled_from([1967, 3900, 16000, 64000]), st.integers(1, 16), st.lists(st.booleans(), min_size=1, max_size=7))
def test_every_site_can_use_its_workers_and_none_can_take_the_whole_node(ram_mb, cores, are_staging):
    assume(ram_mb > 2000 or len(are_staging) < 3)
    further = {
        f"s{number}": {"server_name": f"s{number}.example.org", **({"staging_of": "main"} if is_staging else {})}
        for number, is_staging in enumerate(are_staging)
    }
    data = Settings({"further_sites": further})
    sizes = choose_sizes(Resources(ram_mb, cores), data)
    limits = {name: choose_site_limits(settings, sizes) for name, settings in data.by_site.items()}
    assert sum(limit.database_connections for limit in limits.values()) <= sizes.max_connections - 6
    for name, limit in limits.items():
        assert limit.database_connections >= sizes.site_workers[name] + 3
        assert max(512, 64 * sizes.site_workers[name]) <= limit.memory_mb <= sizes.sites_mb <= ram_mb - 800


def test_deploy_takes_no_unit_of_a_site_for_a_leftover_and_a_reset_removes_the_slices():
    calls = prepare("tasks/apache.py", further_sites=FURTHER_SITES).calls
    paths = {file.path for _, _, arguments in calls for file in arguments.get("files", ())}
    assert {path for path in paths if path.startswith(f"{UNIT_DIR}/webha-") and "@" not in path} <= {
        *list_managed_paths(13)
    }
    slices = {path for path in paths if path.endswith(".slice")}
    assert len(slices) == 4
    assert slices <= {
        path for name in ("main", *FURTHER_SITES) for _, part in list_site_parts(name) for path in part.paths
    }


@pytest.mark.parametrize(("disk_gb", "root_gb", "percent"), [(10, 0.41, 15), (40, 2, 8), (40, 0, 3), (2000, 0, 1)])
def test_volume_leaves_a_gigabyte_beyond_the_space_that_only_root_can_use(disk_gb, root_gb, percent):
    assert choose_percent(disk_gb * 10**9, int(root_gb * 10**9)) == percent
