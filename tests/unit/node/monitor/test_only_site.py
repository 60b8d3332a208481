"""A cluster's only site has an account of its own, but the monitor reports it as the cluster's, without a name."""

import time
from pathlib import Path

import pytest

from webha_node.monitor.watch import checks
from webha_node.system import sites


@pytest.mark.parametrize(("names", "named"), [(["main"], ()), (["main", "shop"], ("main",))])
def test_overloaded_site_is_named_only_among_several(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, names: list[str], named: tuple[str, ...]
) -> None:
    monkeypatch.setattr(sites, "CONFIG_DIR", tmp_path / "sites")
    monkeypatch.setattr(checks, "OVERLOAD_MARKER", tmp_path / "php/overloaded")
    for folder in ("php@main", *(f"sites/{name}" for name in names)):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "php@main/overloaded").touch()
    assert checks.is_overloaded(time.time())
    assert checks.list_overloaded_sites(time.time()) == named
