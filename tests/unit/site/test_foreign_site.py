"""An unmanaged site keeps its settings, its database account and its files."""

import hashlib
from dataclasses import replace

import pytest

from webha.machine.facts import FileState
from webha.site import installation as drupal

from .test_drupal import site
from .test_installation import ABSENT, DONE, SETTINGS, VALUES, database, installed


@pytest.fixture
def said(monkeypatch):
    sentences = []
    monkeypatch.setattr(drupal, "add_final_note", sentences.append)
    return sentences


@pytest.mark.parametrize("install", [True, False])
@pytest.mark.parametrize("tables", [0, 70])
def test_unmanaged_settings_php_is_kept_and_cluster_settings_go_into_a_separate_file(said, install, tables):
    done = installed(site(settings="foreign", tables=tables, made=False), ABSENT, install)
    assert len(done.commands) == 1, "neither installed nor replaced"
    assert VALUES.path in done.text
    assert SETTINGS.path not in done.text
    assert "include $app_root . '/' . $site_path . '/settings.webha.php';" in said[0]
    assert installed(
        site(settings="foreign", tables=tables),
        FileState("440", "root:www-data", hashlib.sha256(VALUES.raw).hexdigest()),
        install,
    ).idle


def test_no_include_hint_is_shown_if_settings_php_already_includes_the_cluster_settings(said):
    installed(site(settings="foreign", included=True, tables=70))
    assert said == []


def test_deploy_refuses_to_change_the_password_of_an_unmanaged_database_account():
    theirs = replace(DONE, made=False, settings="absent", release=None, password_hash="*00")
    assert "account drupal@localhost has another password" in database(theirs).refused
    before_the_mark = replace(theirs, settings="ours", release="sha256:1")
    assert "ALTER USER" in database(before_the_mark).stdin
    assert "ALTER DATABASE `drupal` COMMENT" in database(before_the_mark).stdin
