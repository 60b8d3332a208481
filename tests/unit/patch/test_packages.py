"""Packages from a node are accepted only if they were asked for, are newer, and equal the publisher's."""

import tarfile

import pytest

from tests.publishers import build_plugin, write_zip
from tests.unit.publisher import build_wordpress, write_files
from webha.formats.errors import ReleaseError
from webha.patch.packages import Package, is_newer, unpack_from_node
from webha.patch.review import Review
from webha.patch.selection import Selection, review_package

PUBLISHED = build_plugin("forms", "1.10")


@pytest.fixture
def review(tmp_path, publisher):
    write_files(tmp_path / "site/wp-content/plugins", build_plugin("forms", "1.9") | build_plugin("paid", "1.0"))
    write_zip(publisher.folder / "plugin/forms.1.10.zip", PUBLISHED)

    def review_files(files, server=publisher.url, **options):
        (folder,) = write_files(tmp_path / "returned", files).iterdir()
        package = Package("plugin", folder.name, "1.10")
        return review_package(package, folder, tmp_path / "site", Selection.parse(options), server)

    return review_files


def test_package_that_equals_the_published_one_is_accepted(review):
    assert review(PUBLISHED) == (True, "forms 1.9 → 1.10 (verified)")


@pytest.mark.parametrize(
    ("files", "reason"),
    [
        (PUBLISHED | {"forms/extra.php": ""}, "'extra.php' DIFFERS"),
        (build_plugin("forms", "1.10", "echo 1;"), "'forms.php' DIFFERS"),
        (build_plugin("paid", "1.10"), "does not publish it"),
    ],
)
def test_unverified_package_needs_to_be_accepted_by_name(review, files, reason):
    is_accepted, line = review(files)
    assert (is_accepted, reason in line) == (False, True)
    assert review(files, accept="forms, paid")[0]


@pytest.mark.parametrize(
    ("files", "options", "error"),
    [
        (build_plugin("other", "1.10"), {}, "was not asked for"),
        (PUBLISHED, {"skip": "forms"}, "was not asked for"),
        (PUBLISHED, {"add_plugin": "other"}, "was not asked for"),
        (PUBLISHED, {"server": "http://127.0.0.1:1"}, "without HTTPS"),
        (PUBLISHED, {"add_plugin": "forms.zip"}, "To add a zip file"),
        (PUBLISHED, {"keep_going": "maybe"}, "must be True or False"),
    ],
)
def test_unrequested_or_unverifiable_package_stops_the_run(review, files, options, error):
    with pytest.raises(ReleaseError, match=error):
        review(files, **options)


@pytest.mark.parametrize(
    ("name", "kind"),
    [
        *((name, tarfile.REGTYPE) for name in ("../outside", "{}/outside", "0/.Git/config")),
        *(("0/link", kind) for kind in (tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.FIFOTYPE)),
    ],
)
def test_links_and_paths_outside_the_package_are_refused(tmp_path, name, kind):
    member = tarfile.TarInfo(name.format(tmp_path))
    member.type, member.linkname = kind, "target"
    with tarfile.open(tmp_path / "packages.tar.gz", "w:gz") as archive:
        archive.addfile(member)
    with pytest.raises(ReleaseError, match="a link or a forbidden path"):
        unpack_from_node(tmp_path / "packages.tar.gz", tmp_path / "unpacked")
    assert {path.name for path in tmp_path.rglob("*")} == {"packages.tar.gz", "unpacked"}


@pytest.mark.parametrize(
    "fields", [("plugin", "..", "1"), ("plugin", "a", "1/2"), ("core", "a", "1"), ("theme", 1, "1")]
)
def test_package_with_an_invalid_name_is_refused(fields):
    with pytest.raises(ReleaseError, match="invalid name"):
        Package(*fields)


def test_core_and_translations_replace_only_their_own_paths(tmp_path):
    core = write_files(tmp_path / "core", build_wordpress("7.1") | {"wp-config.php": "", ".htaccess": ""})
    expected = {"index.php", "wp-load.php", "wp-settings.php", "wp-admin", "wp-includes"}
    assert set(Package("core", "wordpress", "7.1").map_paths(core)) == expected
    with pytest.raises(ReleaseError, match="not part of it"):
        Package("plugin", "forms", "1", "es_ES").map_paths(write_files(tmp_path / "es", {"other-es_ES.l10n.php": ""}))


def test_verification_repeats_a_request_that_gets_status_429(review, publisher):
    (publisher.folder / "plugin/forms.1.10.zip.busy").write_text("2")
    assert review(PUBLISHED)[0]


def test_same_branch_is_enforced_against_the_node():
    selection = Selection(same_branch=True)
    versions = ("7.0.5", "7.1", "70.0")
    assert [selection.allows(Package("core", "wordpress", version), "7.0") for version in versions] == [1, 0, 0]


def test_result_of_the_node_is_read_as_packages():
    result = {"packages": [{"kind": "plugin", "name": "forms", "version": "2", "language": ""}], "notes": []}
    assert Review.parse(result, Selection()).packages == [Package("plugin", "forms", "2")]


def test_versions_are_ordered_by_their_numbers():
    versions = ["1.9", "1.10-beta9", "1.10-beta10", "1.10-RC1", "1.10", "1.10-1", "v1.10.2", "2"]
    for index, version in enumerate(versions):
        assert [other for other in versions if is_newer(version, other)] == versions[:index]


def test_older_version_is_left_out_even_if_it_is_accepted(review):
    is_accepted, line = review(build_plugin("forms", "1.2"), accept="forms")
    assert (is_accepted, "'1.2', which is not newer" in line) == (False, True)


@pytest.mark.parametrize("name", ["forms.zip", "forms.latest-stable.zip"])
def test_plugin_without_a_tag_for_its_version_is_verified(review, publisher, name):
    (publisher.folder / "plugin/forms.1.10.zip").rename(publisher.folder / "plugin" / name)
    assert review(PUBLISHED)[0]


@pytest.fixture(params=["theme", "plugin"])
def review_namesake(request, tmp_path, publisher):
    """Review version 2 of "studio". Each version is given as its title, its author and its code."""
    kind = request.param

    def build_files(version, title, author, code=""):
        header = f"/*\n{kind} name: {title}\nAuthor: {author}\nVersion: {version}\n*/" if title else ""
        return {f"studio/{'style.css' if kind == 'theme' else 'studio.php'}": header + code}

    def review_versions(installed, former, new=("Studio", "Ann Smith"), **options):
        write_files(tmp_path / f"site/wp-content/{kind}s", build_files(1, *installed))
        if former:
            write_zip(publisher.folder / f"{kind}/studio.1.zip", build_files(1, *former))
        write_zip(publisher.folder / f"{kind}/studio.2.zip", build_files(2, *new))
        folder = write_files(tmp_path / "returned", build_files(2, *new)) / "studio"
        selection = Selection.parse(options)
        return review_package(Package(kind, "studio", "2"), folder, tmp_path / "site", selection, publisher.url)

    return review_versions


@pytest.mark.parametrize(
    "versions",
    [
        (("Studio", "Ann Owner"), None),
        (("Studio", "Ann Owner"), ("Studio", "Ann Smith")),
        (("Studio Pro", "Ann Smith"), ("Studio", "Ann Smith")),
        (("Studio", "", "own code"), ("Studio", ""), ("Studio", "")),
    ],
)
def test_own_code_is_not_replaced_by_a_published_project_with_the_same_folder_name(review_namesake, versions):
    is_accepted, line = review_namesake(*versions)
    assert (is_accepted, "may be another project" in line) == (False, True)
    assert review_namesake(*versions, accept="studio")[0]


def test_added_package_does_not_replace_a_folder_without_a_header(review_namesake):
    assert not review_namesake(("", "", "own code"), None, add_theme="studio", add_plugin="studio")[0]


@pytest.mark.parametrize("former", [("Atelier", "First Author"), ("Studio", "")])
def test_project_whose_title_or_author_has_changed_is_updated(review_namesake, former):
    assert review_namesake(former, former) == (True, "studio 1 → 2 (verified)")
