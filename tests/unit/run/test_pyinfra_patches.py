"""The single module that touches pyinfra's internals."""

import re

import pyinfra_cli.cli
import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.run import pyinfra_patches

from ..stubs import ROOT


def test_a_missing_attribute_is_named_with_the_way_out(monkeypatch):
    monkeypatch.delattr(pyinfra_cli.cli, "_do_confirm")
    with pytest.raises(PyinfraError, match=r"has no pyinfra_cli\.cli\._do_confirm, .* pip install 'pyinfra>=3\.10"):
        pyinfra_patches.wrap_prompt(print)
    assert not hasattr(pyinfra_cli.cli, "_do_confirm")


def test_a_function_is_wrapped_only_once(monkeypatch):
    monkeypatch.setattr(pyinfra_cli.cli, "disconnect_all", lambda state: [state])
    for _ in range(2):
        pyinfra_patches.wrap_disconnect(lambda disconnect, state: ["wrapper", *disconnect(state)])
    assert pyinfra_cli.cli.disconnect_all("state") == ["wrapper", "state"]


def test_no_other_module_uses_pyinfras_internals():
    internals = re.compile(r"(import|from) pyinfra_cli|\"pyinfra_cli|__closure__|meta\._\w|SSHConnector\.\w+ =")
    files = [*ROOT.glob("src/**/*.py"), *ROOT.glob("tasks/*.py")]
    assert [path.name for path in files if internals.search(path.read_text())] == ["pyinfra_patches.py"]
