"""The comparison of the bricks that the option recheck asks for."""

from functools import cache

from pyinfra.api.exceptions import PyinfraError

from webha.run import context, fact_cache, summary
from webha.run.remote import NodeRefusedError, build_program_call, run_or_raise
from webha_node import protocol

_COMPARISON_SECONDS = 900


@cache  # the status task calls it for every node
def compare_bricks_now() -> None:
    """Have one node compare the bricks. Every node then reports the result in its status."""
    unreachable = context.list_unreachable_nodes()
    for node in (node for node in context.get_cluster_hosts() if node.name not in unreachable):
        try:
            with fact_cache.read_only():
                run_or_raise(node, build_program_call(protocol.CompareBricks()), _COMPARISON_SECONDS)
        except NodeRefusedError:  # this node has not mounted the volume
            continue
        except PyinfraError as error:
            summary.add_final_note(f"The bricks were not compared: {error}")
        return
