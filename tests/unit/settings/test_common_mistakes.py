"""Settings that are written as people write them."""

from contextlib import nullcontext

import pytest
from pyinfra.api.exceptions import PyinfraError

from tests.unit.publisher import write_files
from webha.apache.state import read_owner_rules
from webha.settings.conflicts import find_setting_conflicts
from webha.settings.folder import require_no_project
from webha.settings.ignored_names import find_ignored_assignments
from webha.settings.schema import Settings, find_invalid_value_problems
from webha.site.update_commands import read_update_commands


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("site_branch = 'main'", "did you mean site_ref?"),
        ("site_url = 'a.example'", "did you mean server_name?"),
        ("SITE_SOURCE = 'site'", "write site_source"),
        ("Vip = '10.0.0.9'", "write vip"),
        ("further_sites = {'a': {}}\nfurther_sites = {'b': {}}", "line 2: further_sites replaces its value in line 1"),
        ("php_settings = {'a': 1}\nphp_settings = {'b': 2}", "merge the two"),
    ],
)
def test_assignment_without_an_effect_gets_a_warning(source, advice):
    (warning,) = find_ignored_assignments(source)
    assert advice in warning


@pytest.mark.parametrize(
    "source",
    [
        "office = 'Madrid'",
        "site_title = 'Shop'",
        "DOMAIN = 'a.example'\ndomain = DOMAIN",
        "vip = None\nvip = '10.0.0.9'",
    ],
)
def test_own_variables_and_settings_get_no_warning(source):
    assert not list(find_ignored_assignments(source))


@pytest.mark.parametrize(
    ("line", "is_refused"),
    [
        *(
            (line, True)
            for line in ("drush cr && drush cim", "drush cr; drush cim", "drush st | cat", "drush cr >/dev/null")
        ),
        *((line, False) for line in ("drush eval 'a(); b();'", "sh -c 'true && true'")),
    ],
)
def test_command_with_a_shell_operator_stops_only_an_update(line, is_refused):
    data = Settings({"site_after_commands": [line]})
    assert not find_setting_conflicts(data)
    with pytest.raises(PyinfraError, match="needs a shell") if is_refused else nullcontext():
        assert read_update_commands(data).after_commands == (line,)


@pytest.mark.parametrize(("value", "advice"), [(1.10, "quotes"), (("main",), "remove the comma")])
def test_value_that_python_has_misread_gets_fitting_advice(value, advice):
    (problem,) = find_invalid_value_problems({"site_ref": value}, {})
    assert advice in problem
    assert '"1.1"' not in problem


def test_init_accepts_a_new_repository_and_advises_no_refresh_for_another_project(tmp_path):
    write_files(tmp_path, {"README.md": "Our servers", ".gitignore": "*.log"})
    require_no_project(tmp_path)
    write_files(tmp_path, {"docs/install.md": "Our own page"})
    with pytest.raises(FileExistsError, match=r"Rename that, or name a new folder$"):
        require_no_project(tmp_path)


def test_byte_order_mark_of_apache_rules_is_dropped(tmp_path):
    (tmp_path / "rules.conf").write_text("Redirect /a /b\n", encoding="utf-8-sig")
    assert read_owner_rules(str(tmp_path / "rules.conf")) == "Redirect /a /b"
