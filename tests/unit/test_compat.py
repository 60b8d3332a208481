"""Names of earlier releases keep working, and warn with their replacement."""

import re
import subprocess
import sys
from importlib import import_module

import pytest

from webha.compat import _DEPRECATED_SINCE, FORMER_NAMES, do_nothing

MODULES = {name for name in FORMER_NAMES if any(other.startswith(f"{name}.") for other in FORMER_NAMES)}


def resolve_name(dotted):
    module, _, name = dotted.rpartition(".")
    return getattr(import_module(module), name)


@pytest.mark.parametrize("former", sorted(set(FORMER_NAMES) - MODULES))
def test_deprecated_api_name_resolves_to_its_replacement_with_a_warning(former):
    replacement = resolve_name(FORMER_NAMES[former])
    advice = "remove the call" if replacement is do_nothing else f"use {FORMER_NAMES[former]}"
    version = _DEPRECATED_SINCE.get(former, "0.4.0")
    with pytest.warns(DeprecationWarning, match=re.escape(f"{former} is deprecated since {version}: {advice}")):
        assert resolve_name(former) is replacement


@pytest.mark.parametrize("name", ["credentials", "keys", "rotation", "failover", "inventory", "ports"])
def test_deprecated_module_still_exports_the_names_of_its_replacement(name):
    former, current = import_module(f"webha.run.{name}"), import_module(FORMER_NAMES[f"webha.run.{name}"])
    public = next(key for key in reversed(vars(current)) if not key.startswith("_"))
    with pytest.warns(DeprecationWarning, match=current.__name__):
        assert getattr(former, public) is getattr(current, public)


@pytest.mark.parametrize("dotted", ["webha.galera.operations.typo", "webha.site.moves.typo"])
def test_unknown_api_name_still_raises_attribute_error(dotted):
    with pytest.raises(AttributeError, match="typo"):
        resolve_name(dotted)


def test_deprecation_warning_points_at_the_callers_line():
    code = "from webha.run import credentials\nfrom webha.drupal.operations import release\ncredentials.secret"
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert re.findall(r"^<string>:(\d): DeprecationWarning: (\S+)", result.stderr, re.MULTILINE)[-2:] == [
        ("2", "webha.drupal.operations.release"),
        ("3", "webha.run.credentials.secret"),
    ]
