"""Which wp-cli runs, and what its output means. The sample output is from wp-cli 2.10."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from webha_node.site import layout, tools
from webha_node.site.application import Application, UpdateCommands
from webha_node.site.apps import WORDPRESS
from webha_node.site.model import Site
from webha_node.site_copy.data import build_url_pattern, list_skipped_data
from webha_node.system.refusal import ChangeError

REPORT = """\
Warning: Skipping an uninitialized class "Shop_Banner", replacements might not be complete.
Warning: Skipping an uninitialized class "Shop_Banner", replacements might not be complete.
Table\tColumn\tReplacements\tType
wp_log\t\tskipped\t
wp_options\toption_value\t2\tPHP
Success: Made 2 replacements.
"""


@pytest.mark.parametrize("has_bundle", [False, True])
def test_sites_own_wp_cli_is_used_only_if_it_has_the_commands(tmp_path: Path, monkeypatch, has_bundle: bool) -> None:
    for name in ("wp.phar", tools.OWN_WP_CLI, *([tools.WP_CLI_BUNDLE] if has_bundle else [])):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.setattr(layout, "detect_app_and_served_dir", lambda folder: (WORDPRESS, folder))
    command = tools.build_command(Site(str(tmp_path), "", "drupal", ""), None, ["wp"], "", str(tmp_path / "wp.phar"))
    assert str(tmp_path / (tools.OWN_WP_CLI if has_bundle else "wp.phar")) in command.argv


def test_update_command_that_stops_at_a_question_fails_although_it_exits_with_0(tmp_path: Path, monkeypatch) -> None:
    question = ("/bin/printf", "Are you sure you want to empty the site? [y/n] ")
    monkeypatch.setattr(tools, "build_command", lambda *_: tools.Command(question, tmp_path, {}))
    with pytest.raises(ChangeError, match="stopped at a question, so add --yes"):
        Application(Site(str(tmp_path), "", "drupal", "")).run_command("new", "wp site empty", UpdateCommands())


def test_copy_names_the_tables_and_objects_that_wp_cli_skipped() -> None:
    assert list_skipped_data(REPORT) == ["the table wp_log", "stored Shop_Banner objects"]


def test_copy_does_not_warn_about_woocommerce_schedules() -> None:
    assert list_skipped_data(REPORT.replace("Shop_Banner", "ActionScheduler_SimpleSchedule")) == ["the table wp_log"]


@pytest.mark.skipif(shutil.which("php") is None, reason="needs php-cli")
def test_url_pattern_matches_escaped_urls_but_no_longer_host_name() -> None:
    urls = ["https://a.org/x", r"https:\/\/a.org\/x", r"https:\\\/\\\/a.org\\\/x", "https%3A%2F%2Fa.org%2F"]
    others = ["https://a.org.uk/", "https://a.org-x/", "me@a.org"]
    script = "echo json_encode(preg_replace('#' . $argv[1] . '#i', 'b.org', array_slice($argv, 2)));"
    output = subprocess.check_output(["php", "-r", script, build_url_pattern(["a.org"]), *urls, *others])
    assert json.loads(output) == [*(url.replace("a.org", "b.org") for url in urls), *others]
