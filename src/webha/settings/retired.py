"""The settings that 0.7.0 had and this version has not, and the defaults that have changed since.

The checks of the owner's settings and the migration of the deployment record both use these tables.
"""

import ast
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class RetiredSetting:
    """A setting that has a new name, or whose only remaining value is no longer a choice."""

    new_name: str = ""
    only_value: str = ""
    reason: str = ""


RETIRED_SETTINGS = {
    "drupal_root": RetiredSetting("site_mount_point"),
    "drupal_checksum": RetiredSetting("site_checksum"),
    "drupal_install": RetiredSetting("site_install"),
    "drupal_site_name": RetiredSetting("site_title"),
    "drupal_admin": RetiredSetting("site_admin"),
    "drupal_admin_mail": RetiredSetting("site_admin_mail"),
    "drupal_db": RetiredSetting("site_database_name"),
    "drupal_db_user": RetiredSetting("site_database_user"),
    "drupal_trusted_hosts": RetiredSetting("site_trusted_hosts"),
    "drupal_cron_minutes": RetiredSetting("site_cron_minutes"),
    "php_handler": RetiredSetting(only_value="fpm", reason="PHP always runs in PHP-FPM"),
    "htaccess": RetiredSetting(only_value="all", reason="the site's .htaccess files always apply"),
    "site_code": RetiredSetting(only_value="local", reason="each release is stored on the nodes' own disks"),
}
FORMER_DEFAULTS = {"failover": "document", "client_limits": False, "update_checks": False}


def describe_retired_setting(key: str) -> str:
    retired = RETIRED_SETTINGS[key]
    if retired.new_name:
        return f"{key} is now called {retired.new_name}: rename it"
    return f"{key} is no longer a setting, because {retired.reason}: remove it (docs/upgrade-webha.md)"


def find_retired_setting_problems(data: Mapping[str, Any]) -> list[str]:
    """Return a message for each retired setting in ``data``, unless ignoring it gives the owner what it asks for."""
    return [
        describe_retired_setting(key)
        for key, retired in RETIRED_SETTINGS.items()
        if key in data and (retired.new_name or data[key] not in (None, retired.only_value))
    ]


def locate_retired_settings(source: str) -> Iterator[tuple[int, str]]:
    """Yield the line and the name of each retired setting in an inventory or a group_data file."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Name) and node.id in RETIRED_SETTINGS:
            yield node.lineno, node.id
        for key in node.keys if isinstance(node, ast.Dict) else ():
            if isinstance(key, ast.Constant) and key.value in RETIRED_SETTINGS:
                yield key.lineno, str(key.value)
