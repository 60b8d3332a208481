"""The changes from wp-admin that a promotion chooses, how they are listed, and how they reach the source."""

from pathlib import Path

import pytest

from tests.publishers import build_plugin, build_theme, write_zip
from tests.unit.publisher import build_wordpress, write_files
from tests.unit.site.archives import prefix_names
from tests.unit.site.source.test_git import Repository
from tests.unit.site.source.test_own_code import list_files
from webha.formats.errors import ReleaseError
from webha.patch.packages import Edit
from webha.patch.pending import PendingPatch
from webha.patch.promotion import Choice, select_components
from webha.patch.sources import FolderSource, GitSource
from webha.settings.schema import Settings
from webha.site import differences
from webha.site.source import own_code
from webha.site.source.requested import resolve_release
from webha_node.site.components import compute_digest

pytestmark = pytest.mark.usefixtures("private_cache")
DATA = Settings({"app": "wordpress"})
PLUGINS = "wp-content/plugins/"
FORMS, SHOP, SPANISH = f"{PLUGINS}forms", f"{PLUGINS}shop", "wp-content/languages/plugins/shop-es_ES.mo"
OLD = {FORMS: {"a": "1"}, SHOP: {"a": "1"}}
STAGED = {FORMS: {"a": "2"}, SPANISH: {"b": "1"}}
EDITS = {name: compute_digest(OLD.get(name)) for name in (FORMS, SHOP, SPANISH)}
SITE = build_wordpress("7.0") | prefix_names(PLUGINS, build_plugin("forms", "1.0") | build_plugin("shop", "1.0"))


@pytest.mark.parametrize(
    ("live", "options", "chosen"),
    [
        (OLD, {}, [SPANISH, FORMS, SHOP]),
        (OLD | {f"{PLUGINS}other": {"a": "1"}}, {}, [SPANISH, FORMS, SHOP]),
        (OLD, {"only": "shop"}, [SPANISH, SHOP]),
        (OLD, {"skip": "es_ES, forms"}, [SHOP]),
        (STAGED, {}, []),
        (OLD | {FORMS: {"a": "3"}}, {"overwrite": "forms"}, [SPANISH, FORMS, SHOP]),
        (OLD | {FORMS: {"a": "3"}}, {"skip": "forms"}, [SPANISH, SHOP]),
    ],
)
def test_only_what_wp_admin_has_changed_is_chosen(live, options, chosen):
    assert select_components(EDITS, STAGED, live, Choice.parse(options)) == chosen


@pytest.mark.parametrize(
    ("live", "options", "message"),
    [
        (OLD | {FORMS: {"a": "3"}}, {}, "forms has changed on both sites.*overwrite=forms.*skip=forms"),
        (OLD | {SHOP: {"a": "3"}}, {"overwrite": "forms"}, "shop has changed on both sites"),
        ({SHOP: OLD[SHOP]}, {}, "forms has changed on both sites"),
        (OLD, {"only": "froms"}, "froms was not changed in wp-admin: choose from es_ES, forms, shop"),
    ],
)
def test_conflict_or_unknown_name_is_refused(live, options, message):
    with pytest.raises(ReleaseError, match=message):
        select_components(EDITS, STAGED, live, Choice.parse(options))


def describe(folder: Path, old: dict[str, str], new: dict[str, str], data: Settings = DATA) -> list[str]:
    sides = [write_files(folder / name, files) for name, files in (("old", old), ("new", new))]
    codes = [differences.read_local_code(own_code.pack_site(side, data, "")) for side in sides]
    return list(map(str, differences.list_differences(*codes, data.site)))


def test_differences_are_listed_by_plugin_and_version(tmp_path):
    new = build_wordpress("7.1") | prefix_names(PLUGINS, build_plugin("forms", "1.0", "// edited"))
    new |= prefix_names("wp-content/themes/", build_theme("plain\x1b[2J", "2.0")) | {"robots.txt": "", SPANISH: ""}
    new |= {"wp-config.php": "ignored", "wp-content/cache/a": "ignored"}
    assert describe(tmp_path, SITE, new) == [
        "WordPress 7.0 → 7.1",
        "other files: robots.txt",
        "plugin forms 1.0: forms.php",
        "plugin shop 1.0, removed",
        "theme plain[2J, new",
        "translations into es_ES, new",
    ]


def test_differences_of_a_drupal_project_name_modules_and_packages(tmp_path):
    old = {"web/index.php": "", "web/core/lib/Drupal.php": "const VERSION = '11.3.1';", "vendor/autoload.php": ""}
    old |= {"web/modules/contrib/token/token.info.yml": "version: '8.x-1.1'", "vendor/twig/twig/a.php": "1"}
    new = old | {"web/modules/contrib/token/token.info.yml": "version: '8.x-1.2'", "vendor/twig/twig/a.php": "2"}
    assert describe(tmp_path, old, new, Settings({})) == ["module token 1.1 → 1.2", "vendor/twig/twig: a.php"]


@pytest.fixture
def patch(tmp_path, monkeypatch):
    """Add a plugin with an awkward name, and remove the plugins shop and akismet."""
    monkeypatch.chdir(tmp_path)
    write_files(tmp_path / "patch" / Edit.FOLDER_NAME / PLUGINS, {"My plugin [*]/a.php": ""})
    edits = [Edit("edit", name, "", paths=[PLUGINS + name]) for name in ("My plugin [*]", "shop", "akismet")]
    PendingPatch(tmp_path / "patch", edits).save()
    return PendingPatch.read(tmp_path / "patch")


def list_plugins(release) -> set[str]:
    return {name.removeprefix(PLUGINS).partition("/")[0] for name in list_files(release) if name.startswith(PLUGINS)}


def test_removed_plugin_of_wordpress_itself_stays_away_if_the_source_has_only_wp_content(tmp_path, patch):
    core = build_wordpress("7.0") | prefix_names(PLUGINS, build_plugin("akismet", "5.0"))
    archive = write_zip(tmp_path / "wordpress.zip", prefix_names("wordpress/", core))
    data = Settings({"app": "wordpress", "wordpress_archive": str(archive)})
    folder = write_files(
        tmp_path / "source", prefix_names(PLUGINS, build_plugin("forms", "1") | build_plugin("shop", "1"))
    )
    source = FolderSource(folder, data, "7.0")
    release = source.build_release(patch)
    assert list_plugins(release) == {"forms", "My plugin [*]"}
    source.store(patch)
    assert resolve_release(own_code.pack_site(folder, data, "7.0")).name == resolve_release(release).name


def test_additions_and_removals_become_one_commit(tmp_path, patch):
    repository = Repository(tmp_path / "code")
    write_files(repository.path, SITE | {".gitignore": "wp-content/plugins/My*"})
    commit = repository.commit("<?php")
    data = Settings({"app": "wordpress", "site_source": str(repository.path), "site_ref": commit})
    source = GitSource(data, "7.0", f"git-{commit[:10]}-0-local")
    assert list_plugins(source.build_release(patch)) == {"forms", "My plugin [*]"}
    assert source.checkout.run_git("rev-parse", f"{patch.commit}^") == commit
