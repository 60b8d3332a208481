"""docs/commands.md is current, and has every command with all its options."""

import re

import pytest

from tests import command_reference
from webha.cli.commands import cli


def test_command_reference_page_is_up_to_date():
    page = command_reference.PAGE.read_text()
    assert page == command_reference.render_page(), "run python -m tests.command_reference"


@pytest.mark.parametrize("name", cli.commands)
def test_command_reference_has_an_example_and_every_option_of_the_command(name):
    section = command_reference.PAGE.read_text().split(f"### webha {name}\n")[1].split("\n##")[0]
    assert f"```sh\nwebha {name}" in section
    options = {option.opts[0] for option in command_reference.list_options(cli.commands[name])}
    assert options <= set(re.findall(r"`(-[\w-]+)", section))


def test_help_text_gets_links_and_code_spans():
    text = "Set the site's site_ref, or run 'webha update'\n    with --site-ref. See docs/php.md."
    assert command_reference.convert_help(text) == (
        "Set the site's `site_ref`, or run `webha update` with `--site-ref`. See [php.md](php.md)."
    )
