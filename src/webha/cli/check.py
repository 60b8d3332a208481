"""``webha check``, which reads a site's code and data without any cluster."""

import sys
from pathlib import Path

import click

from webha.cli import exit_codes, options
from webha.ground.text import escape_text
from webha.settings.schema import Settings
lazy from webha.site.transfer.input_check import InputCheck

_SETTINGS = {
    "app": "APP",
    "site_ref": "REF",
    "site_folder": "FOLDER",
    "site_build": "COMMAND",
    "php_version": "VERSION",
    "wordpress_archive": "FILE",
}
_PATH = click.Path(path_type=Path)


@click.command(
    short_help="Check a site or a backup before you create any machine.",
    epilog="\b\nExample:  webha check public_html --database site.sql.gz --files uploads",
    params=[
        click.Argument(["source"], required=False),
        click.Option(["--database"], type=_PATH, metavar="DUMP", help="The SQL dump."),
        click.Option(["--files"], type=_PATH, metavar="ARCHIVE", help="The uploads, as an archive or a folder."),
        click.Option(["--private"], type=_PATH, metavar="ARCHIVE", help="Drupal's private files."),
        *(options.build_setting_option(key, metavar) for key, metavar in _SETTINGS.items()),
    ],
)
def check(
    source: str | None, database: Path | None, files: Path | None, private: Path | None, **given: str | None
) -> None:
    """Read a site's code, dump and uploads as a deploy and an import would, and report what they need.

    SOURCE is what you would set as site_source: a folder, an archive, a hosting provider's backup or a git repository.
    A dump and uploads in it are checked too, unless you name others. The exit code is 3 if anything would be refused.
    """
    if not (source or database or files or private):
        raise click.UsageError("name a SOURCE, a dump with --database, or uploads with --files")
    values = {key: value for key, value in {**given, "site_source": source}.items() if value is not None}
    result = InputCheck(Settings(values), is_app_given="app" in values)
    result.check_inputs(database, files, private)
    findings = {"Found": result.found, "Needs": result.needs, "Note": result.notes, "Refused": result.refusals}
    for title, lines in findings.items():
        for line in lines:
            click.echo(f"{title}: {escape_text(line)}")
    click.echo("Fix that, and check again." if result.refusals else "Nothing would be refused. See docs/moving-in.md.")
    sys.exit(exit_codes.REFUSED if result.refusals else exit_codes.SUCCESS)
