"""The ``webha`` command group, and ``webha settings``."""

import textwrap
from difflib import get_close_matches
from pprint import pformat

import click

from webha.cli import check, console, project, pull, tasks
from webha.settings.descriptions import read_descriptions
from webha.settings.retired import RETIRED_SETTINGS, describe_retired_setting
from webha.settings.schema import VALIDATORS, Settings
from webha.settings.topics import COMMON_SETTINGS, INTERNAL_SETTINGS, LISTED_SETTINGS
from webha_node.system import task_commands
from webha_node.system.hints import HintStyle, use_style

_EPILOG = """\b
Exit codes: 0 success, 1 failed or unhealthy, 2 wrong usage, 3 refused, 130 interrupted.
drush, wp, sql and ssh exit with their program's code.
Completion: eval "$(_WEBHA_COMPLETE=bash_source webha)"; also zsh_source, fish_source."""


def list_sections() -> dict[str, list[str]]:
    """Return the names of the commands under each heading of the help."""
    return {title: [command.name or "" for command in commands] for title, commands in _SECTIONS.items()}


class SectionedGroup(click.Group):
    """A group whose help lists the commands under headings."""

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002
        width = max(map(len, self.commands))
        for title, names in list_sections().items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), self.commands[name].get_short_help_str(80)) for name in names])


@click.group(cls=SectionedGroup, epilog=_EPILOG, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="pyinfra-webha", message="pyinfra-webha %(version)s")
def cli() -> None:
    """Deploy and operate a highly available web server on three Debian machines.

    Start with 'webha init FOLDER', and run the other commands in that folder. Each has its own --help.
    """
    click.get_current_context().with_resource(use_style(HintStyle()))


@cli.command(short_help="Look up settings and their defaults.", epilog="Example:  webha settings backup")
@click.argument("word", default="")
def settings(word: str) -> None:
    """Describe the settings whose name contains WORD, or list all names.

    To change a setting, write it into group_data/all.py and run 'webha deploy'.
    """
    if not word:
        _list_settings()
        return
    if word in RETIRED_SETTINGS:
        raise click.BadParameter(describe_retired_setting(word))
    keys = [key for key in VALIDATORS if word.lower().replace("-", "_") in key]
    if not keys and word.lower().startswith("staging"):
        keys = ["further_sites"]
    if not keys:
        similar = get_close_matches(word.lower(), VALIDATORS)
        suggestion = f" (did you mean {' or '.join(similar)}?)" if similar else ""
        raise click.BadParameter(f"no setting has {word!r} in its name{suggestion}; 'webha settings' lists them all")
    for key in keys:
        default = getattr(Settings, key)
        click.echo(f"{key} (default: {pformat(default, width=100, sort_dicts=False)})")
        click.echo(_format_paragraph(read_descriptions()[key]))
    click.echo("\nThis command shows only defaults. Your own values are in group_data/all.py.")


def _list_settings() -> None:
    others = sorted(VALIDATORS.keys() - LISTED_SETTINGS)
    for title, keys in {**COMMON_SETTINGS, "Other settings": others, "Internals": sorted(INTERNAL_SETTINGS)}.items():
        click.echo(f"{title}:\n{_format_paragraph(', '.join(keys))}")


def _format_paragraph(text: str) -> str:
    return textwrap.fill(text, 100, initial_indent="    ", subsequent_indent="    ")


_SECTIONS: dict[str, list[click.Command]] = {
    "Folder": [check.check, project.init, pull.pull, project.refresh, settings],
    **{title: list(map(tasks.build_command, commands)) for title, commands in task_commands.SECTIONS.items()},
    "Tools": list(console.COMMANDS),
}
for _commands in _SECTIONS.values():
    for _command in _commands:
        cli.add_command(_command)
