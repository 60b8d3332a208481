"""Uploads are imported in full from any common archive, or refused with the reason before anything is sent."""

import shutil
import zipfile
from types import SimpleNamespace

import pytest

from tests.unit.site.archives import DRUPAL, prefix_names, unpack_and_read, write_tar
from tests.unit.site.test_operations import LOCATION
from tests.unit.stubs import NAMES
from webha.ground.manifest import UPLOAD_DIR
from webha.site.source.archive import ReleaseError, compute_file_checksum
from webha.site.transfer import large_files, operations
from webha.site.transfer.uploads import describe_filename_problems, read_uploads_archive
from webha_node.site import program
from webha_node.web import account

from .test_operations import FakeNodes, run_operation

BUILD_UPLOAD_COMMAND = large_files.build_upload_command
FILES = {"2026-10/bild ä.png": "an image", "b.txt": "text", ".htaccess": "# closed"}


def transfer_and_unpack(path):
    uploads = read_uploads_archive(path)
    assert uploads.checksum == compute_file_checksum(path)
    with uploads.prepare_for_transfer(path.parent / "cache") as sent:
        files = unpack_and_read(sent)
    assert len(files) == uploads.file_count
    assert list((path.parent / "cache").glob("*.tar")) == [], "the repacked copy must be deleted"
    return files


@pytest.mark.parametrize(
    "folder",
    [
        "",  # as Backup and Migrate packs them
        *("files/", "./files/", "./", "sites/default/files/", "/var/www/web/sites/default/files/"),
        *("wp-content/uploads/", "./web/sites/default/files/", "./wp-content/uploads/", "./default/files/"),
    ],
)
def test_uploads_folder_is_found_in_common_archive_layouts(tmp_path, folder):
    assert transfer_and_unpack(write_tar(tmp_path / "f.gz", prefix_names(folder, FILES))) == FILES


def test_uploads_archive_in_the_documented_layout_is_sent_without_repacking(tmp_path):
    path = write_tar(tmp_path / "f.gz", prefix_names("files/", FILES))
    with read_uploads_archive(path).prepare_for_transfer(tmp_path / "cache") as sent:
        assert sent == path


def test_uploads_import_handles_macos_metadata_files_hard_links_and_zip_archives(tmp_path):
    files = prefix_names("files/", FILES)
    assert transfer_and_unpack(write_tar(tmp_path / "mac.gz", {"._files": "x", "files/._b.txt": "x"} | files)) == FILES
    assert transfer_and_unpack(write_tar(tmp_path / "hard.gz", files, same={"files/c.txt": "files/b.txt"})) == FILES | {
        "c.txt": "text"
    }
    with zipfile.ZipFile(tmp_path / "f.zip", "w") as out:
        for name, text in files.items():
            out.writestr(name, text)
    assert transfer_and_unpack(tmp_path / "f.zip") == FILES


@pytest.mark.parametrize(
    ("files", "links", "message"),
    [
        ({}, {"files": "../../../shared/files"}, "the folder of uploads is a link.*tar -C sites/default -hczf"),
        (prefix_names("files/", FILES), {"files/old": "/srv/old"}, "old is a link: pack it with -h"),
        ({"a": "", "b": ""}, {}, "does not have exactly one folder of uploads .*: pack it with: tar -C sites/default"),
        ({"files/../x": ""}, {}, r"files/\.\./x reaches out of it"),
        (prefix_names("mysite/", DRUPAL), {}, "it has Drupal in mysite"),
        ({}, {}, "is empty"),
    ],
)
def test_unusable_uploads_archive_is_refused_with_the_reason_or_packing_advice(tmp_path, files, links, message):
    with pytest.raises(ReleaseError, match=message):
        read_uploads_archive(write_tar(tmp_path / "f.gz", files, links))


@pytest.mark.parametrize("folder", ["./", "files/", "./public_html/"])
@pytest.mark.parametrize(
    "site",
    [
        ["default/settings.php", "default/files/a.jpg"],
        ["web/index.php", "web/core/lib/Drupal.php", "backup.sql"],
        ["index.php", "wp-config.php", "wp-content/plugins/own/own.php"],
        ["old/copy/sites/example.org/settings.php", "a.jpg"],
    ],
    ids=lambda names: names[0],
)
def test_uploads_import_refuses_a_site_archive_without_an_uploads_folder(tmp_path, folder, site):
    with pytest.raises(ReleaseError, match=r"contains a site, not only uploads \(it has .+\).*pack it with"):
        read_uploads_archive(write_tar(tmp_path / "f.gz", prefix_names(folder, dict.fromkeys(site, "secret"))))


def test_uploads_import_refuses_an_archive_of_a_plain_php_application(tmp_path):
    with pytest.raises(ReleaseError, match=r"it has config\.php"):
        read_uploads_archive(
            write_tar(tmp_path / "f.gz", {"./index.php": "", "./config.php": "", "./images/a.jpg": ""})
        )


@pytest.mark.parametrize(
    "files",
    [{"index.php": "", "plugin/index.php": "", "plugin/settings.php": "", "a.jpg": ""}, {"2026/files/a.jpg": ""}],
    ids=["plugin files", "a subfolder named files"],
)
def test_uploads_archive_with_an_index_php_or_a_files_subfolder_is_not_mistaken_for_a_whole_site(tmp_path, files):
    assert transfer_and_unpack(write_tar(tmp_path / "f.gz", prefix_names("./", files))) == files


def test_upload_names_in_latin1_or_macos_unicode_form_are_kept_with_a_warning(tmp_path):
    latin = write_tar(tmp_path / "latin.tar", {"files/peña.png": "1"}, form=0, encoding="cp1252")
    uploads = read_uploads_archive(latin)
    assert [name.encode(errors="surrogateescape") for name in uploads.held.names] == [b"pe\xf1a.png"]
    assert (
        "1 uploads have names that are not UTF-8 (one is like peña.png)" in describe_filename_problems(uploads.held)[0]
    )
    assert (
        "as a Mac writes them"
        in describe_filename_problems(
            read_uploads_archive(write_tar(tmp_path / "mac.gz", {"files/pen\u0303a.png": "1"})).held
        )[0]
    )
    assert (
        describe_filename_problems(
            read_uploads_archive(write_tar(tmp_path / "f.gz", prefix_names("files/", FILES))).held
        )
        == []
    )


def test_uploads_zip_with_file_names_in_an_unknown_code_page_is_refused(tmp_path):
    path = tmp_path / "f.zip"
    with zipfile.ZipFile(path, "w") as out:
        out.writestr("files/pe_a.png", "1")
    path.write_bytes(path.read_bytes().replace(b"pe_a", b"pe\xa4a"))  # ñ in code page 850
    with pytest.raises(ReleaseError, match="names in a code page of Windows"):
        read_uploads_archive(path)
    path.write_bytes(
        path.read_bytes().replace(b"pe\xa4a.png", "peña.pn".encode()[:8])
    )  # as macOS writes it: UTF-8 without the flag
    assert read_uploads_archive(path).held.names == {"peña.pn"}


def test_uploads_archive_sent_by_the_control_machine_is_fully_imported_by_the_node(monkeypatch, tmp_path, capsys):
    """From the archive on the control machine to the volume, with the node's program; only the transfer is faked."""
    root = tmp_path / "volume"
    (root / "sites/default/files").mkdir(parents=True)
    monkeypatch.setattr(account, "WEB_SERVER_USER", None)  # nobody but root may give a file to another account
    monkeypatch.setattr(operations, "CACHE_DIR", tmp_path / "cache")
    arriving = tmp_path / "arriving.tar"
    monkeypatch.setattr(
        large_files,
        "build_upload_command",
        lambda path, remote: shutil.copy(path, arriving) and BUILD_UPLOAD_COMMAND(path, remote),
    )
    nodes = FakeNodes(monkeypatch, "4 uploads were imported\n")
    path = write_tar(
        tmp_path / "f.gz", {"._files": "x"} | prefix_names("files/", FILES), same={"files/c.txt": "files/b.txt"}
    )

    run_operation(operations.import_data, "files", read_uploads_archive(path), NAMES, LOCATION)

    (_, request) = nodes.requests[-1]
    assert request.pop("do") == "bring"
    assert request["path"] == f"{UPLOAD_DIR}/webha-import-files"
    assert nodes.notes == ["4 uploads were imported"]
    program.import_database_or_uploads(SimpleNamespace(root=root), **request | {"path": str(arriving)})
    uploads_dir = root / "sites/default/files"
    assert {
        str(file.relative_to(uploads_dir)): file.read_text() for file in uploads_dir.rglob("*") if file.is_file()
    } == FILES | {"c.txt": "text"}
    assert capsys.readouterr().out == "4 uploads were imported\n"
    assert list((tmp_path / "cache").iterdir()) == []
