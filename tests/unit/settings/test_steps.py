"""The steps that a setting declares are those that it really changes."""

import pytest

from webha.deployment.scopes import STEPS_WITHOUT_PROGRAMS
from webha.ground.manifest import NODE_VALUES_FILE
from webha.settings.commands import UPDATE_KEYS
from webha.settings.declaration import Trait
from webha.settings.tables import DECLARATIONS, has_trait
from webha_node.system.task_commands import STEPS

from ..prepared import FURTHER_SITES, prepare
from .effects import BASE, Planner, get_step


@pytest.fixture(scope="module")
def planner(tmp_path_factory):
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.chdir(tmp_path_factory.mktemp("folder"))
        monkeypatch.setenv("WEBHA_SITE_MAIL_PASSWORD", "mail secret")
        monkeypatch.setenv("WEBHA_ALERT_MAIL_PASSWORD", "alert secret")
        for name in FURTHER_SITES:  # until such a password is stored, it is random on all nodes but the first
            monkeypatch.setenv(f"WEBHA_DRUPAL_ADMIN_PASSWORD_{name.upper()}", "admin secret")
        yield Planner()


@pytest.mark.parametrize("key", [key for key in DECLARATIONS if not has_trait(key, Trait.GROUP)])
def test_setting_declares_the_steps_that_it_changes(planner, key):
    changed = planner.find_changed_steps(key)
    if key in UPDATE_KEYS or key.startswith("wp_cli_"):  # some of these matter only to a later update
        changed.add("drupal")
    if key == "backup_max_age":  # webha backup applies it through that step
        changed.add("backups")
    if key == "php_settings":  # that step only checks downloaded code against it
        changed.remove("drupal")
    declared = set(DECLARATIONS[key].steps.split()) - {"guards"}  # that step only checks
    assert declared == changed, f"{key} changes the steps {sorted(changed)}: correct its Setting(...)"


def test_the_steps_that_write_the_programs_values_are_known():
    writers = {
        get_step(name)
        for _, name, arguments in prepare("deploy.py", detects_changes=False, **BASE).calls
        if any(file.path == NODE_VALUES_FILE for file in arguments.get("files", ()))
    }
    assert writers == set(STEPS) - set(STEPS_WITHOUT_PROGRAMS)
