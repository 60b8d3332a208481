"""An import takes WordPress's table prefix from the dump, or names the mismatch before it uploads anything."""

import subprocess
from collections.abc import Iterable
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import PyinfraError

from tests.unit.node.mariadb import PRESENT, server
from tests.unit.node.site.test_import import import_dump, root
from tests.unit.prepared import prepare
from tests.unit.site.sample_dumps import mysqldump
from webha.site.transfer import dump_tables, dumps
from webha_node.backup import drill
from webha_node.site.apps import BEDROCK, DRUPAL, PHP, WORDPRESS
from webha_node.site.transfer import importer, table_prefix

__all__ = ["root", "server"]


def build_dump(tables: Iterable[str]) -> str:
    return mysqldump(
        "".join(f"CREATE TABLE `{name}` (id INT KEY);\nINSERT INTO `{name}` VALUES (1);\n" for name in tables)
    )


def list_tables(*prefixes: str) -> list[str]:
    return [f"{prefix}{name}" for prefix in prefixes for name in ("options", "posts", "shop_options")]


@pytest.mark.parametrize(
    ("app", "tables", "message"),
    [
        ("wordpress", list_tables("SERVMASK_PREFIX_"), "All-in-One WP Migration"),
        ("wordpress", [*list_tables("a_", "a_2_"), "a_blogs"], r"multisite.*--ignore-table=DATABASE\.a_blogs"),
        ("bedrock", ["key_value", "config"], "lacks WordPress's tables"),
        ("drupal", ["shop_key_value", "shop_config"], "with the prefix shop_, which is not supported"),
        ("drupal", ["variable", "system"], "Drupal 7"),
        ("drupal", list_tables("wp_"), "is a dump of WordPress"),
    ],
)
def test_import_of_a_dump_whose_tables_do_not_fit_the_application_is_refused_up_front(
    tmp_path, monkeypatch, app, tables, message
):
    monkeypatch.setattr("webha.site.source.download.CACHE_DIR", tmp_path)
    (tmp_path / "site.sql").write_text(build_dump(tables))
    with pytest.raises(PyinfraError, match=message):
        prepare("tasks/import_site.py", app=app, database=str(tmp_path / "site.sql"))


@pytest.mark.parametrize(
    ("app", "tables"),
    [
        (WORDPRESS, list_tables("shop_")),
        (WORDPRESS, [*list_tables("wp_"), "wp_blogs"]),
        (DRUPAL, ["key_value", "old_variable", "old_system", *list_tables("wp_")]),
        (PHP, ["orders"]),
    ],
)
def test_import_accepts_a_dump_with_the_applications_tables_among_unrelated_ones(tmp_path, app, tables):
    (tmp_path / "site.sql").write_text(build_dump(tables))
    dump = dumps.prepare_dump(tmp_path / "site.sql", tmp_path)
    assert dump.tables == set(tables)
    assert dump_tables.describe_table_problem(dump.tables, app) == ""


@pytest.mark.parametrize(
    ("files", "configured"),
    [
        ({}, "wp_"),
        ({"wp-config.local.php": "<?php\n// $table_prefix = 'a_';\n"}, "wp_"),
        ({"wp-config.local.php": '<?php $table_prefix = "a_";'}, None),
        ({".env": "DB_PASSWORD=secret\nDB_PREFIX='b_'\n"}, None),
        ({".env": "DB_PREFIX=b_", "wp-config.local.php": "<?php\n$table_prefix = 'c_';\n"}, "c_"),
    ],
)
def test_dump_with_several_wordpress_sites_needs_one_of_their_table_prefixes_configured(tmp_path, files, configured):
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    fact = dump_tables.TablePrefixSettings()
    output = subprocess.run(
        ["sh", "-c", fact.command(str(tmp_path))], capture_output=True, text=True, check=True
    ).stdout
    assert "secret" not in output
    problems = dump_tables.find_prefix_problems(["a_", "b_"], {"web1": fact.process(output.splitlines()), "web2": ""})
    assert len(problems) == (configured is not None)
    assert all(f"(a_, b_), but the site's table prefix is {configured}: set" in problem for problem in problems)


@pytest.mark.parametrize(
    "create",
    [
        "CREATE OR REPLACE TABLE `a`",
        "CREATE TABLE\n  a",
        'create table if not exists "a"',
        "CREATE TABLE IF NOT EXISTS\n`a`",
        "CREATE TABLE IF NOT EXISTS`a`",
    ],
)
def test_table_names_in_a_dump_are_found_in_every_create_table_syntax(tmp_path, create):
    (tmp_path / "site.sql").write_text(f"{create} (id INT);\nINSERT INTO a VALUES (1);\n")
    assert dumps.prepare_dump(tmp_path / "site.sql", tmp_path).tables == {"a"}


def test_import_of_a_dump_with_several_sites_is_refused_if_no_table_prefix_matches(tmp_path, monkeypatch):
    monkeypatch.setattr("webha.site.source.download.CACHE_DIR", tmp_path)
    monkeypatch.setattr(dump_tables.TablePrefixSettings, "process", lambda *_: "$table_prefix = 'c_'")
    (tmp_path / "site.sql").write_text(build_dump(list_tables("a_", "b_")))
    with pytest.raises(PyinfraError, match=r"nothing was changed(?s:.*)several sites \(a_, b_\).* is c_"):
        prepare("tasks/import_site.py", app="wordpress", database=str(tmp_path / "site.sql"))


def read_prefix(path: Path) -> str:
    code = f"$table_prefix = 'wp_'; @include '{path}'; echo $table_prefix;"
    return subprocess.run(["php", "-r", code], capture_output=True, text=True, check=True).stdout


@PRESENT
@pytest.mark.parametrize("app", [WORDPRESS, BEDROCK], ids=["wordpress", "bedrock"])
@pytest.mark.parametrize("local", [None, "<?php\n$table_prefix = 'old_'; // mine", "<?php define('A', 1); ?>\n"])
def test_wordpress_import_configures_the_table_prefix_of_the_dump(root, tmp_path, monkeypatch, capsys, *, app, local):
    monkeypatch.setattr(importer, "detect_current_app", lambda _: app)
    path = root / app.shared / "wp-config.local.php"
    path.parent.mkdir()
    if local:
        path.write_text(local)
    import_dump(root, tmp_path, build_dump(list_tables("wpx7_")))
    assert read_prefix(path) == "wpx7_"
    assert path.read_text().startswith((local or "").rstrip())
    assert "table prefix wpx7_ is now set in" in capsys.readouterr().out
    assert table_prefix.adopt_prefix(root, app, list_tables("wpx7_")) == []


@PRESENT
@pytest.mark.parametrize("app", ["wordpress", "bedrock"])
def test_backup_restore_test_reports_a_missing_wordpress_upload_with_any_table_prefix(server, root, tmp_path, app):
    server.run_query("CREATE TABLE x_postmeta SELECT '_wp_attached_file' AS meta_key, 'a.jpg' AS meta_value")
    (root / WORDPRESS.uploads).mkdir(parents=True)
    (root / WORDPRESS.uploads / "a.jpg").touch()
    (problem,) = drill._find_missing_file_problems(
        server,
        tmp_path / "no",
        ["x_options", "x_posts", "x_postmeta", "x_plugin_postmeta"],
        SimpleNamespace(app=app),
        root,
    )
    assert "uploads/a.jpg" in problem
