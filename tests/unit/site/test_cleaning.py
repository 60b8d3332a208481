"""The plan of ``webha clean``."""

from types import SimpleNamespace

import pytest

from webha.deployment.live_secrets import parse_salt
from webha.run.refusal import RunRefusedError
from webha.site import cleaning

from ..prepared import SECRETS, prepare


@pytest.fixture
def site(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    for name in ("WEBHA_DRUPAL_DB_PASSWORD", "WEBHA_DRUPAL_HASH_SALT"):
        monkeypatch.delitem(SECRETS, name)
    state = SimpleNamespace(code="complete", primary=True, replacement=None, settings="ours", included=False)
    monkeypatch.setattr(cleaning, "read_site_state", lambda _: state)
    return state


@pytest.mark.usefixtures("site")
@pytest.mark.parametrize("app", ["drupal", "wordpress", "php"])
def test_all_nodes_get_one_new_salt_after_the_processes_have_ended(app, tmp_path):
    plan = prepare("tasks/clean.py", detects_changes=False, confirm="hacloud", app=app, site_source=str(tmp_path))
    (salt,) = {parse_salt(arguments["settings"].content) for _, _, arguments in plan.calls if "settings" in arguments}
    assert (salt[:9], len(salt)) == ("override-", 43)
    assert plan.operations.index("Clean: processes ended again") < plan.operations.index("Clean: new database password")
    assert list(tmp_path.iterdir()) == [], "a plan alone must not change secrets/"


@pytest.mark.parametrize(
    ("state", "message"),
    [
        ({}, "Some plugins encrypt.*confirm.hacloud"),
        ({"primary": False}, "does not have the files and the database"),
        ({"settings": "foreign"}, "does not use the cluster's settings"),
        ({"replacement": True, "interruption": "finish the restore"}, "finish the restore"),
    ],
)
def test_clean_is_refused_without_confirmation_or_if_it_could_not_finish(site, state, message):
    vars(site).update(state)
    with pytest.raises(RunRefusedError, match=message):
        prepare("tasks/clean.py")


def test_clean_is_refused_if_a_variable_would_bring_the_former_password_back():
    with pytest.raises(RunRefusedError, match="WEBHA_DRUPAL_DB_PASSWORD would keep"):
        prepare("tasks/clean.py", confirm="hacloud")
