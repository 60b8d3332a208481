"""Check that a dump's tables are those of the configured application, before anything is sent to a node."""

import re
from collections.abc import Collection, Mapping
from functools import partial
from pathlib import Path
from shlex import quote
from typing import ClassVar

from pyinfra.api.exceptions import PyinfraError

from webha.formats.dump_types import DUMP_COMMAND
from webha.formats.unsupported_sites import OLD_DRUPAL_HINT, RESTORE_FIRST_HINT
from webha.ground import probe
from webha.ground.fact import Probe
from webha.run import survey
from webha_node.site.apps import DRUPAL, WORDPRESS, App
from webha_node.site.transfer import table_prefix
from webha_node.system.refusal import ChangeError


class TablePrefixSettings(Probe[str]):
    """The lines of the owner's settings files that set WordPress's table prefix.

    + folder: the directory on the volume that all releases share
    """

    lasting: ClassVar = False
    statuses: ClassVar = {"lines": (1, 2)}  # no such line, or no such file

    def command(self, folder: str) -> str:
        paths = " ".join(quote(f"{folder}/{name}") for name in table_prefix.SETTINGS_FILES)
        return probe.build_script({"lines": f"timeout 10 grep -shoE '^[^;]*(table_prefix|DB_PREFIX)[^;]*' {paths}"})

    def answer(self, answers: probe.Answers) -> str:
        return answers["lines"].text


def require_usable_tables(path: Path, tables: Collection[str], app: App, root: str) -> None:
    """Stop the run if the site could not run with the ``tables`` of the dump at ``path``."""
    if problem := describe_table_problem(tables, app):
        raise PyinfraError(f"{path} {problem}")
    if app.family == WORDPRESS.name and len(prefixes := table_prefix.find_prefixes(tables)) > 1:
        survey.run_preflight_check(
            partial(find_prefix_problems, prefixes), TablePrefixSettings(), folder=f"{root}/{app.shared}"
        )


def find_prefix_problems(prefixes: Collection[str], settings: Mapping[str, str | None]) -> list[str]:
    """Return a message if the nodes' settings do not say which of the ``prefixes`` is the site's."""
    known_settings = [text for text in settings.values() if text is not None]
    try:
        if known_settings:
            table_prefix.choose_prefix(prefixes, max(known_settings))  # a node without the volume has none
    except ChangeError as error:
        return [str(error)]
    return []


def describe_table_problem(tables: Collection[str], app: App) -> str:
    """Return the rest of an error message if ``app`` cannot use these tables, whatever its settings. Else ""."""
    if app is DRUPAL:
        return _describe_drupal_problem(tables)
    return _describe_wordpress_problem(tables) if app.family == WORDPRESS.name else ""


def _describe_drupal_problem(tables: Collection[str]) -> str:
    if "key_value" in tables:
        return ""
    if prefix := _find_prefix_of(tables, "key_value", "config"):
        return (
            f"has Drupal's tables with the prefix {prefix}, which is not supported: in a copy of the old database, "
            "remove it from each name (RENAME TABLE), and dump that copy"
        )
    if _find_prefix_of(tables, "variable", "system") is not None:
        return f"is a dump of Drupal 7 or older, {OLD_DRUPAL_HINT}"
    if table_prefix.find_prefixes(tables):
        return "is a dump of WordPress, but the setting app is 'drupal': name the dump of this site"
    return ""


def _describe_wordpress_problem(tables: Collection[str]) -> str:
    prefixes = table_prefix.find_prefixes(tables)
    if not prefixes:
        return f"lacks WordPress's tables, such as wp_options and wp_posts: dump the whole database, {DUMP_COMMAND}"
    if "SERVMASK_PREFIX_" in prefixes:
        return f"is from a .wpress file, where All-in-One WP Migration has replaced the prefix: {RESTORE_FIRST_HINT}"
    for prefix in prefixes:
        if f"{prefix}blogs" in tables and any(re.fullmatch(rf"{prefix}\d+_", other) for other in prefixes):
            return (
                "is a dump of a WordPress multisite, which is not supported: to import only its main site, dump "
                f"again with --ignore-table=DATABASE.{prefix}blogs"
            )
    return ""


def _find_prefix_of(tables: Collection[str], first: str, second: str) -> str | None:
    """Return the prefix with which both tables exist, or None."""
    prefixes = (table.removesuffix(first) for table in tables if table.endswith(first))
    return min((prefix for prefix in prefixes if prefix + second in tables), default=None)
