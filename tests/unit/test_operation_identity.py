"""All nodes share each operation, even if pyinfra identifies operations by their arguments.

See docs/decisions/0001-pyinfra-3.10.md.
"""

import sys
from typing import Any
from unittest.mock import patch

import pytest
from pyinfra.api.operation import _get_arg_value
from pyinfra.api.util import make_hash

from webha.run import context

from .prepared import prepare
from .stubs import NAMES

MANY_FEATURES = {
    "further_sites": {
        "blog": {"app": "wordpress", "server_name": "blog.example.org"},
        "test": {"staging_of": "blog", "server_name": "test.example.org", "staging_editable": True},
    },
    "render_on_all_nodes": True,
    "object_cache": True,
    "galera_binlog": True,
    "metrics_sources": ["10.0.0.5"],
    "trusted_proxies": ["10.0.0.6"],
    "php_extensions": ["soap"],
    "alert_url": "https://alerts.example.org/",
}


@pytest.mark.parametrize("settings", [{}, MANY_FEATURES], ids=["default", "many features"])
def test_deploy_operations_have_the_same_arguments_on_every_node(settings: dict[str, Any]) -> None:
    """Otherwise the nodes would run the step one after another. Operations for the first node only are exempt."""
    hosts: dict[str, set[str]] = {}
    first_node_only = set()

    def identity(position: list[Any]) -> str:
        call = sys._getframe(2).f_locals  # of pyinfra's wrapper around the operation that is being added
        positional = [_get_arg_value(argument) for argument in call["args"]]
        keywords = {key: _get_arg_value(value) for key, value in call["kwargs"].items()}
        digest = make_hash([position, sorted(call["names"]), positional, keywords])
        label = f"{digest} {' '.join(call['names'])}"
        hosts.setdefault(label, set()).add(call["host"].name)
        conditions = call["global_arguments"]["_if"]  # all of a list must hold
        if context.is_first_node in (conditions if isinstance(conditions, list) else [conditions]):
            first_node_only.add(label)
        return digest

    with patch.object(sys.modules[_get_arg_value.__module__], "make_hash", identity):
        prepare("deploy.py", **settings)
    assert len(hosts) > 50
    assert [
        operation for operation, names in hosts.items() if names != set(NAMES) and operation not in first_node_only
    ] == []
