"""Sources in the layouts that owners have: each is deployed in full, or refused with the next step."""

from pathlib import Path

import pytest

from tests.publishers import build_plugin, write_zip
from tests.unit.publisher import build_wordpress, write_files
from tests.unit.site.archives import prefix_names
from webha.formats.errors import ReleaseError
from webha.settings.schema import Settings
from webha.site.source import own_code
from webha.site.source.archive import find_application_root
from webha.site.source.git import Checkout
from webha.site.source.requested import resolve_release
from webha.site.source.wp_content import add_wordpress

from .test_git import Repository

pytestmark = pytest.mark.usefixtures("private_cache")
THEME = {"style.css": "/*\nTheme Name: Own\n*/", "index.php": "<?php"}
CONTENT = prefix_names("themes/own/", THEME) | prefix_names("plugins/", build_plugin("forms", "1.0"))


@pytest.fixture
def data(publisher):
    for name, version in (("latest", "7.1"), ("wordpress-7.0", "7.0"), ("wordpress-6.9", "6.9")):
        write_zip(publisher.folder / f"release/{name}.zip", prefix_names("wordpress/", build_wordpress(version)))
    return Settings({"app": "wordpress", "wordpress_downloads": publisher.url})


def list_files(release):
    return set(find_application_root(Path(release.archive), release.app).names)


@pytest.mark.parametrize("prefix", ["wp-content/", ""])
def test_source_with_only_wp_content_gets_wordpress_around_it(tmp_path, data, prefix):
    folder = write_files(tmp_path / "site", prefix_names(prefix, CONTENT | {"uploads/a.png": ""}))
    files = list_files(own_code.pack_site(folder, data, ""))
    assert files >= {*build_wordpress(""), *prefix_names("wp-content/", CONTENT)}
    assert "wp-content/uploads/a.png" not in files


@pytest.mark.parametrize(
    ("files", "running", "expected"),
    [({}, "", "7.1"), ({}, "6.9", "6.9"), ({".wordpress-version": "7.0\r\n"}, "6.9", "7.0")],
)
def test_added_wordpress_is_the_named_version_or_else_the_running_one(tmp_path, data, files, running, expected):
    site = add_wordpress(write_files(tmp_path / "site", CONTENT | files), data, running)
    assert expected in (site / "wp-includes/version.php").read_text()


def test_wordpress_that_cannot_be_downloaded_can_be_given_as_a_file(tmp_path, data, publisher):
    folder = write_files(tmp_path / "site", CONTENT)
    with pytest.raises(ReleaseError, match="name it in wordpress_archive"):
        add_wordpress(folder, data, "5.0")
    offline = Settings({"app": "wordpress", "wordpress_archive": str(publisher.folder / "release/latest.zip")})
    assert "wp-load.php" in list_files(own_code.pack_site(folder, offline, "5.0"))
    with pytest.raises(ReleaseError, match="wordpress_archive has another version"):
        add_wordpress(write_files(folder, {".wordpress-version": "7.0"}), offline, "")


@pytest.mark.parametrize(
    ("app", "files", "advice"),
    [
        ("wordpress", THEME, "move its files into wp-content/themes/NAME"),
        ("wordpress", {"forms.php": CONTENT["plugins/forms/forms.php"]}, "into wp-content/plugins/NAME"),
        ("wordpress", prefix_names("sites/blog/wp-content/", CONTENT), 'set site_folder = "sites/blog"'),
        ("wordpress", {"README.md": ""}, "correct site_source or site_folder"),
        *(
            (
                "wordpress",
                {"index.php": ""} | prefix_names("wp/", build_wordpress("7.0")) | prefix_names(f"{name}/", CONTENT),
                rf"\b{name}\b.*: ",
            )
            for name in ("wp-content", "content")
        ),
        ("php", {"public_html/index.php": "", "vendor/autoload.php": ""}, "rename public_html to public"),
        ("php", {"shop/index.php": "", "blog/index.php": ""}, "name it in site_folder"),
    ],
)
def test_source_that_would_lose_a_part_is_refused_with_the_next_step(tmp_path, app, files, advice):
    with pytest.raises(ReleaseError, match=advice):
        list_files(own_code.pack_site(write_files(tmp_path / "site", files), Settings({"app": app}), ""))


@pytest.fixture
def build(tmp_path):
    """Return a function that builds a repository with two sites, with the given settings."""
    repository = Repository(tmp_path / "site")
    files = dict.fromkeys(("shop/index.php", "shop/cart.php", "blog/index.php", "blog/tests/a.php"), "")
    write_files(repository.path, files | {".gitattributes": "tests/ export-ignore"})
    repository.commit("first")
    checkout = Checkout(repository.path.as_uri(), tmp_path / "cache")

    def build_release(**settings):
        data = Settings({"app": "php", "site_source": checkout.url, **settings})
        return own_code.build_commit(checkout, own_code.fetch_origin(checkout, data), data, "")

    return build_release


def test_site_folder_selects_a_part_of_a_repository_and_names_another_release(build):
    shop = build(site_folder="shop/")
    assert list_files(shop) == {"index.php", "cart.php"}
    assert resolve_release(shop).name != resolve_release(build()).name
    with pytest.raises(ReleaseError, match="has no folder wiki: correct site_folder"):
        build(site_folder="wiki")


def test_published_development_files_are_named(build, monkeypatch):
    notes = []
    monkeypatch.setattr(own_code, "add_final_note", notes.append)
    build(site_folder="shop")
    assert not notes
    build(site_folder="blog", site_build="mkdir blog/node_modules; touch blog/node_modules/a.js")
    assert "installed: node_modules, tests. If" in notes[0]


def test_folder_with_a_build_or_a_reference_gets_a_note(tmp_path):
    source = {"site_source": str(Repository(tmp_path / "site").path)}
    assert not own_code.describe_unused_input(Settings(source).site)
    assert "site_build was not run" in own_code.describe_unused_input(Settings(source | {"site_build": "make"}).site)
    assert "only what is committed" in own_code.describe_unused_input(Settings(source | {"site_ref": "main"}).site)
