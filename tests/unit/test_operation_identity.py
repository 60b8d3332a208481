"""All nodes have an operation in common where pyinfra tells operations apart by their arguments, too
(docs/decisions/0001-pyinfra-3.10.md).
"""

import sys
from typing import Any
from unittest.mock import patch

from pyinfra.api.operation import _get_arg_value
from pyinfra.api.util import make_hash

from webha.run import context

from .prepared import prepare
from .stubs import NAMES


def test_deploy_operations_have_the_same_arguments_on_every_node() -> None:
    """Else each node would do the step in a turn of its own. What only the first node does needs no company."""
    hosts: dict[str, set[str]] = {}
    of_the_first = set()

    def identity(position: list[Any]) -> str:
        call = sys._getframe(2).f_locals  # of pyinfra's wrapper around the operation that is being added
        given = [_get_arg_value(one) for one in call["args"]]
        named = {key: _get_arg_value(value) for key, value in call["kwargs"].items()}
        found = make_hash([position, sorted(call["names"]), given, named])
        shown = f"{found} {' '.join(call['names'])}"
        hosts.setdefault(shown, set()).add(call["host"].name)
        conditions = call["global_arguments"]["_if"]  # of a list all have to hold
        if context.is_first_node in (conditions if isinstance(conditions, list) else [conditions]):
            of_the_first.add(shown)
        return found

    with patch.object(sys.modules[_get_arg_value.__module__], "make_hash", identity):
        prepare("deploy.py")
    assert len(hosts) > 50
    assert [one for one, among in hosts.items() if among != set(NAMES) and one not in of_the_first] == []
