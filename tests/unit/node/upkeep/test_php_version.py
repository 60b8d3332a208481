"""After a release upgrade a node runs the newest PHP-FPM."""

import pytest

from webha_node.upkeep import php


@pytest.fixture
def commands(tmp_path, monkeypatch):
    calls = []
    monkeypatch.setattr(php, "ETC", tmp_path)
    monkeypatch.setattr(php, "run", lambda *argv, **_: calls.append(" ".join(argv)))
    return calls


def create_php_files(root, *paths):
    for version in ("8.2", "8.4"):
        for path in paths:
            (root / "php" / version / path).parent.mkdir(parents=True, exist_ok=True)
            (root / "php" / version / path).touch()


def test_debian_upgrade_switches_php_fpm_to_the_newest_php_version(tmp_path, commands):
    create_php_files(tmp_path, "fpm/conf.d/90-webha.ini", "fpm/pool.d/webha.conf")
    php.enable_newest_php()
    assert commands[:2] == ["a2dismod -q -f php8.2", "systemctl -q disable --now php8.2-fpm.service"]
    assert commands[-2:] == ["a2enmod -q mpm_event", "systemctl -q enable php8.4-fpm.service"]
    assert {path.parts[-4] for path in tmp_path.rglob("*webha.*")} == {"8.4"}


def test_debian_upgrade_ignores_a_newer_php_that_has_no_managed_settings(tmp_path, commands):
    create_php_files(tmp_path, "fpm/conf.d/90-webha.ini", "fpm/pool.d/webha.conf")
    (tmp_path / "php/8.5/cli/conf.d").mkdir(parents=True)
    php.enable_newest_php()
    assert commands[-1] == "systemctl -q enable php8.4-fpm.service"
    assert (tmp_path / "php/8.4/fpm/pool.d/webha.conf").exists()
