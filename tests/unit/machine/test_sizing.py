"""Sizes follow the node's memory and cores, unless they are set."""

import os
import subprocess
from dataclasses import replace

import pytest

from webha.machine.resources import NodeResources
from webha.machine.sizing import Resources, Sizes, choose_sizes
from webha.settings.schema import Settings


@pytest.mark.parametrize(
    ("node", "settings", "sizes"),
    [
        (Resources(950, 1), {}, Sizes("128M", 151, 4, 512)),
        (Resources(1967, 2), {}, Sizes("128M", 151, 15, 512)),
        (Resources(7900, 4), {}, Sizes("1664M", 151, 64, 1024)),
        (Resources(32000, 16), {}, Sizes("7680M", 250, 200, 2048)),
        (Resources(3900, 4), {"innodb_buffer_pool_size": "2G"}, Sizes("2G", 151, 15, 1024)),
        (Resources(950, 1), {"php_workers": 150, "apache_threads": 300}, Sizes("128M", 200, 150, 512)),
        (Resources(32000, 16), {"galera_max_connections": 151}, Sizes("7680M", 151, 121, 2048)),
        (
            Resources(32000, 16),
            {"innodb_buffer_pool_size": "auto", "galera_max_connections": "auto"},
            Sizes("7680M", 250, 200, 2048),
        ),
    ],
)
def test_mariadb_and_php_limits_scale_with_memory_and_cores_unless_set_explicitly(node, settings, sizes):
    assert choose_sizes(node, Settings(settings)) == replace(sizes, cores=node.cores)


def test_node_resource_query_reads_memory_and_cores():
    output = subprocess.check_output(["sh", "-c", NodeResources().command()], text=True)
    resources = NodeResources().process(output.splitlines())
    assert (resources.ram_mb > 0, resources.cores) == (True, len(os.sched_getaffinity(0)))
