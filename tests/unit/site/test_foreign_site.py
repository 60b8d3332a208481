"""An unmanaged site keeps its settings, its database account and its files."""

import hashlib
from dataclasses import replace

import pytest

from webha.machine.facts import FileState
from webha.site import installation as drupal

from .test_drupal import build_site_state
from .test_installation import ABSENT, SETTINGS, VALUES, WITH_ACCOUNT, ensure_database, install_site


@pytest.fixture
def final_notes(monkeypatch):
    notes = []
    monkeypatch.setattr(drupal, "add_final_note", notes.append)
    return notes


@pytest.mark.parametrize("install", [True, False])
@pytest.mark.parametrize("tables", [0, 70])
def test_users_own_settings_php_is_kept_and_cluster_settings_go_into_a_separate_file(final_notes, install, tables):
    outcome = install_site(build_site_state(settings="foreign", tables=tables, made=False), ABSENT, install)
    assert len(outcome.commands) == 1, "neither installed nor replaced"
    assert VALUES.path in outcome.text
    assert SETTINGS.path not in outcome.text
    assert "include $app_root . '/' . $site_path . '/settings.webha.php';" in final_notes[0]
    assert install_site(
        build_site_state(settings="foreign", tables=tables),
        FileState("440", "root:www-data", hashlib.sha256(VALUES.raw).hexdigest()),
        install,
    ).idle


def test_user_is_not_told_to_include_the_cluster_settings_if_settings_php_already_does(final_notes):
    install_site(build_site_state(settings="foreign", included=True, tables=70))
    assert final_notes == []


def test_deploy_refuses_to_change_the_password_of_a_database_account_that_it_did_not_create():
    unmanaged = replace(WITH_ACCOUNT, made=False, settings="absent", release=None, password_hash="*00")
    assert "account drupal@localhost has another password" in ensure_database(unmanaged).refused
    unmarked = replace(unmanaged, settings="ours", release="sha256:1")
    assert "ALTER USER" in ensure_database(unmarked).stdin
    assert "ALTER DATABASE `drupal` COMMENT" in ensure_database(unmarked).stdin
