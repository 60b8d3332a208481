"""The check that runs before nodes join or leave the cluster, and prints the planned changes."""

import sys
from collections.abc import Callable, Collection, Sequence

from webha.replace.decisions import AddressByNode, MembershipByNode, describe_node_changes, find_node_change_problems
from webha_node.system.hints import OptionHint


def validate_node_name(name: str | None, names: Sequence[str]) -> str:
    """Return the given node name, or raise ValueError if it is missing or not in the inventory."""
    if not name:
        raise ValueError(f"no node was given: say which node's machine is new with {OptionHint('node', 'NAME')}")
    if name not in names:
        raise ValueError(f"the option node is {name!r}, but must be one of {', '.join(names)}")
    return name


def make_node_change_check(
    new_nodes: Collection[str], nodes: AddressByNode, volume: str
) -> Callable[[MembershipByNode], list[str]]:
    """Return a function that checks whether nodes may join or leave, given every node's state.

    That function returns the problems that :func:`webha.replace.decisions.find_node_change_problems` finds. If there
    are none, it prints the planned changes.
    """

    def check_node_change(memberships: MembershipByNode) -> list[str]:
        problems = find_node_change_problems(new_nodes, nodes, memberships, volume)
        if not problems and (lines := describe_node_changes(new_nodes, nodes, memberships, volume)):
            print("\n".join(["", *lines, ""]), file=sys.stderr)
        return problems

    return check_node_change
