"""The summary that is printed at the end of a run."""

from functools import cache
from types import SimpleNamespace

import pytest
from pyinfra.api.state import StateStage

from webha.run import summary
from webha.run.current import Run
from webha.secrets import credentials


@pytest.fixture(autouse=True)
def exit_handlers(monkeypatch):
    """Start with an empty summary, and return the exit handlers that get registered."""
    registered = []
    monkeypatch.setattr(summary, "get_run", cache(Run))
    monkeypatch.setattr(summary, "state", SimpleNamespace(current_stage=StateStage.Execute))
    monkeypatch.setattr(summary.atexit, "register", registered.append)
    return registered


def test_run_summary_lists_the_virtual_ip_first_and_prints_a_repeated_note_once(exit_handlers, capsys):
    summary.set_summary_rows(at_risk="two owners")
    summary.set_summary_rows(page="http://10.0.0.250/", log_in="as admin", status="as webha", next="tasks/status.py")
    summary.report_page_served("10.0.0.250", "nodoha2")
    summary.add_final_note("the cloud step is skipped")
    summary.add_final_note("the cloud step is skipped")
    (print_summary,) = exit_handlers
    print_summary()
    assert capsys.readouterr().err == (
        "\n"
        "virtual IP  10.0.0.250, at nodoha2 now\n"
        "page        http://10.0.0.250/\n"
        "log in      as admin\n"
        "status      as webha\n"
        "at risk     two owners\n"
        "next        tasks/status.py\n"
        "the cloud step is skipped\n"
    )


def test_run_summary_omits_the_site_url_if_the_site_was_tested_only_before_the_changes(
    monkeypatch, exit_handlers, capsys
):
    monkeypatch.setattr(summary, "state", SimpleNamespace(current_stage=StateStage.Prepare))
    summary.set_summary_rows(page="http://10.0.0.250/")
    summary.report_page_served("10.0.0.250", "nodoha2")
    exit_handlers[0]()
    assert capsys.readouterr().err.splitlines() == [""]


def test_run_summary_shows_warnings_but_no_site_url_or_login_if_the_run_did_not_test_the_site(exit_handlers, capsys):
    summary.set_summary_rows(at_risk="two owners", page="http://10.0.0.250/", log_in="as admin", next="more")
    exit_handlers[0]()
    assert capsys.readouterr().err.splitlines() == ["", "at risk     two owners"]


@pytest.mark.parametrize("password", [None, "hidden"])
def test_run_summary_says_where_the_admin_password_is_stored_without_printing_it(monkeypatch, password):
    if password:
        monkeypatch.setenv("WEBHA_DRUPAL_ADMIN_PASSWORD", password)
    else:
        monkeypatch.delenv("WEBHA_DRUPAL_ADMIN_PASSWORD", raising=False)
    description = credentials.describe_password_location("drupal_admin_password")
    assert description == (
        "with the password of WEBHA_DRUPAL_ADMIN_PASSWORD"
        if password
        else "with the password in secrets/drupal_admin_password"
    )
