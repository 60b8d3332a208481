"""A user's dump is accepted in any common format, or refused with the reason before it reaches a node."""

import bz2
import gzip
import io
import lzma
import sqlite3
import tarfile
import zipfile
from pathlib import Path

import pytest
from xopen import xopen

from tests.unit.site import sample_dumps
from tests.unit.site.sample_dumps import mysqldump, strip_comments, table
from webha.site.source.archive import ReleaseError, compute_file_checksum
from webha.site.transfer import dumps


def compress_zstd(raw: bytes) -> bytes:
    buffer = io.BytesIO()
    with xopen(buffer, "wb", format="zst", threads=0) as file:
        file.write(raw)
    return buffer.getvalue()


MYSQL8 = Path(__file__).parents[1] / "mysql8.sql"
PLAIN = mysqldump()
COMPRESSORS = {
    "gzip": gzip.compress,
    "bzip2": bz2.compress,
    "xz": lzma.compress,
    "gzip twice, as some browsers save it": lambda raw: gzip.compress(gzip.compress(raw)),
    "zip": lambda raw: build_zip(**{"mysite.sql": raw, "__MACOSX/._mysite.sql": b"x"}),
    "gzip in zip": lambda raw: build_zip(**{"mysite.sql.gz": gzip.compress(raw)}),
    "zstd": compress_zstd,
}
ACCEPTED_DUMPS = {
    "mysqldump 5.7": PLAIN,
    "mariadb-dump 10.11.8": mysqldump(first=f"/*!999999\\- enable the sandbox mode */ \n{sample_dumps.MARIADB}"),
    "mariadb-dump 11": mysqldump(first=f"/*M!999999\\- enable the sandbox mode */ \n{sample_dumps.MARIADB}"),
    "--skip-comments": strip_comments(PLAIN),
    "--compact": table() + sample_dumps.ROWS,
    "phpMyAdmin": sample_dumps.PHPMYADMIN,
    "Adminer": sample_dumps.ADMINER,
    "HeidiSQL": sample_dumps.HEIDISQL,
    "Navicat": sample_dumps.NAVICAT,
    "a byte-order mark": "\ufeff" + PLAIN,
    "a warning first": "mysqldump: [Warning] Using a password on the command line interface can be insecure.\n" + PLAIN,
    "the question for the password first": "Enter password: \r\n" + PLAIN,
    "what ssh said first": "Warning: Permanently added 'old' (ED25519) to the list of known hosts.\n" + PLAIN,
    "line ends of Windows": PLAIN.replace("\n", "\r\n"),
}


@pytest.fixture(autouse=True)
def _clear_dump_cache():
    dumps.convert_dump.cache_clear()


def build_zip(**files: bytes) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def prepare_and_read_dump(tmp_path: Path, content: bytes, name: str = "d.sql") -> str:
    (tmp_path / name).write_bytes(content)
    prepared = dumps.prepare_dump(tmp_path / name, tmp_path / "cache")
    assert prepared.checksum == compute_file_checksum(tmp_path / name)
    assert prepared.path.stat().st_mode & 0o777 == 0o600
    assert [path.name for path in (tmp_path / "cache").iterdir()] == [prepared.path.name]
    return gzip.decompress(prepared.path.read_bytes()).decode()


def get_refusal(tmp_path: Path, content: bytes | Path) -> str:
    path = content if isinstance(content, Path) else tmp_path / "d.sql"
    if isinstance(content, bytes):
        path.write_bytes(content)
    with pytest.raises(ReleaseError) as error:
        dumps.prepare_dump(path, tmp_path / "cache")
    assert not (tmp_path / "cache").exists() or list((tmp_path / "cache").iterdir()) == []
    assert str(path) in str(error.value)
    return str(error.value)


@pytest.mark.parametrize("form", ACCEPTED_DUMPS)
def test_sql_dumps_from_common_tools_are_accepted_with_their_rows(tmp_path, form):
    text = prepare_and_read_dump(tmp_path, ACCEPTED_DUMPS[form].encode()).replace("\r\n", "\n")
    assert "CREATE TABLE `node`" in text
    assert "'Peña año')" in text
    assert "Warning" not in text
    assert "Enter password" not in text


@pytest.mark.parametrize("packing", COMPRESSORS)
def test_sql_dump_is_accepted_in_any_supported_compression(tmp_path, packing):
    assert "'Peña año')" in prepare_and_read_dump(tmp_path, COMPRESSORS[packing](PLAIN.encode()), "named.otherwise")


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_sql_dump_in_utf_16_is_refused_with_the_command_that_converts_it(tmp_path, encoding):
    assert "iconv -f UTF-16 -t UTF-8" in get_refusal(tmp_path, ("\ufeff" + PLAIN).encode(encoding))


@pytest.mark.parametrize("text", ["Иван".encode("cp1251"), "Íñigo ├▒".encode()])
def test_bytes_of_the_rows_reach_mariadb_unchanged(tmp_path, text):
    (tmp_path / "d.sql").write_bytes(PLAIN.encode().replace("Peña año".encode(), text))
    assert text in gzip.decompress(dumps.prepare_dump(tmp_path / "d.sql", tmp_path / "cache").path.read_bytes())


@pytest.mark.parametrize("name", ["d.sql.gz", "d.sql.zst"])
def test_dump_that_a_browser_has_unpacked_is_accepted_under_its_former_name(tmp_path, name):
    assert "'Peña año')" in prepare_and_read_dump(tmp_path, PLAIN.encode(), name)


@pytest.mark.parametrize("packing", ["gzip", "bzip2", "xz", "zstd", "zip"])
def test_dump_with_damaged_compression_is_refused_without_a_traceback(tmp_path, packing):
    packed = COMPRESSORS[packing](PLAIN.encode())
    assert "is damaged" in get_refusal(tmp_path, packed[:60] + b"\xff" * 40 + packed[100:])


def test_sql_dump_declared_as_latin1_or_with_binary_values_is_accepted(tmp_path):
    latin = PLAIN.replace("NAMES utf8mb4", "NAMES latin1").encode("latin1")
    (tmp_path / "l.sql").write_bytes(latin)
    assert dumps.prepare_dump(tmp_path / "l.sql", tmp_path / "cache")
    binary = PLAIN.encode().replace("'Peña año'".encode(), b"_binary 'Pe\xf1a \xff\xfe'")
    (tmp_path / "b.sql").write_bytes(binary)
    assert b"Pe\xf1a \xff\xfe" in gzip.decompress(
        dumps.prepare_dump(tmp_path / "b.sql", tmp_path / "cache").path.read_bytes()
    )


@pytest.mark.parametrize("form", [form for form in ACCEPTED_DUMPS if form != "--compact"])
def test_truncated_sql_dump_is_refused_as_incomplete(tmp_path, form):
    """Cut within the rows, and after them, where phpMyAdmin has not yet added the keys."""
    text = ACCEPTED_DUMPS[form].encode()
    rows = text.index(b"Pe\xc3")
    for size in (rows, text.index(b";", text.index(b"b; c") + 4) + 2):
        assert "is incomplete" in get_refusal(tmp_path, text[:size])


def test_compact_sql_dump_that_ends_within_a_statement_is_refused(tmp_path):
    assert "ends within a statement" in get_refusal(tmp_path, ACCEPTED_DUMPS["--compact"].encode()[:-6])


@pytest.mark.parametrize("form", ["mysqldump 5.7", "mariadb-dump 11", "--compact", "phpMyAdmin", "a warning first"])
def test_dump_whose_lines_end_only_in_cr_is_refused_with_the_command_that_converts_it(tmp_path, form):
    refusal = get_refusal(tmp_path, ACCEPTED_DUMPS[form].replace("\n", "\r").encode())
    assert "lines that end only in CR" in refusal
    assert r"tr '\r' '\n' < OLD > NEW" in refusal


REFUSED_FILES = {
    "is from PostgreSQL": b"PGDMP\x01\x0e\0",
    "is from PostgreSQL, not": b"--\n-- PostgreSQL database dump\n--\n\nSET statement_timeout = 0;\n",
    "is from SQLite": b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE a(b);\n",
    "is a script or XML": b"#!/bin/sh\nmysqldump shop\n",
    "is a script or XML, not": b'<?xml version="1.0"?>\n<mysqldump xmlns:xsi="x">\n',
    "a web page": b"<!DOCTYPE html>\n<html><body>Please log in</body></html>\n",
    "has no tables: dump them": b"TRUNCATE TABLE `node`;\nINSERT INTO `node` VALUES (1);\n",
    "unpack or decrypt it": b"7z\xbc\xaf\x27\x1c\0\4",
    "is not an SQL dump of MariaDB or MySQL": b"-----BEGIN PGP MESSAGE-----\n",
    "a pointer of Git LFS": b"version https://git-lfs.github.com/spec/v1\noid sha256:0\n",
    "made by mysqlpump": b"-- Dump created by MySQL pump utility, version: 8.0.30, Linux (x86_64)\n",
    "is empty": b"\n",
    "it begins with binary data": b"\x7fELF\2\1\1\0\0\0",
    "it begins with 'nid;title'": b"nid;title\n1;a\n",
    "has no dump, only an error: mysqldump: Got error: 1045": b"mysqldump: Got error: 1045: Access denied for user\n",
    "it ends with an error: mysqldump: Error 2013": f"{PLAIN[:900]}\nmysqldump: Error 2013: Lost connection\n".encode(),
    "it ends with an error: <b>Fatal error</b>": (
        f"{PLAIN[:900]}\n<br />\n<b>Fatal error</b>: Maximum execution time\n"
    ).encode(),
    "has tables, but no rows": mysqldump(table()).encode(),
    "has tables, but no rows: dump both": mysqldump(
        f"{table()}DELIMITER ;;\nCREATE TRIGGER t BEFORE INSERT ON node FOR EACH ROW BEGIN\n"
        "  INSERT INTO log VALUES (1);\nEND;;\nDELIMITER ;\n"
    ).encode(),
    "has no tables": mysqldump(sample_dumps.ROWS).encode(),
    "the dump has several databases (a, b)": mysqldump(f"USE `a`;\n{table()}{sample_dumps.ROWS}USE `b`;\n").encode(),
    "is damaged": gzip.compress(PLAIN.encode())[:-20],
    "has 2 files": build_zip(**{"a.sql": b"x", "b.sql": b"x"}),
}


@pytest.mark.parametrize("message", REFUSED_FILES)
def test_file_that_is_not_a_usable_sql_dump_is_refused_with_its_detected_type_or_defect(tmp_path, message):
    assert message in get_refusal(tmp_path, REFUSED_FILES[message])


@pytest.mark.parametrize("before", [table(), "CREATE TABLE node (nid INT, title TEXT);\n"])
def test_postgresql_keywords_in_row_data_do_not_get_a_mysql_dump_refused(tmp_path, before):
    rows = "INSERT INTO `node` VALUES (3,'PostgreSQL: CREATE TABLE public.a (b VARCHAR2(9));');\n"
    assert rows in prepare_and_read_dump(tmp_path, (before + rows).encode())


@pytest.mark.parametrize(
    ("names", "message"),
    [
        (["metadata", "mysite-schema-create.sql", "mysite.node.sql"], "a dump of mydumper"),
        (["node.sql", "node.txt"], "mysqldump --tab"),
        (["@.json", "@.done.json"], "MySQL Shell"),
        (["ibdata1", "node.ibd"], "data directory"),
        (["mysite_node.sql", "mysite_users.sql"], "dump the database again as one file"),
        (["mysite.sql"], "is a folder: name the dump in it"),
    ],
)
def test_folder_given_as_a_database_dump_is_refused_with_advice_for_its_contents(tmp_path, names, message):
    folder = tmp_path / "folder"
    folder.mkdir()
    for name in names:
        (folder / name).touch()
    assert message in get_refusal(tmp_path, folder)


def test_sqlite_database_or_tar_without_an_sql_file_is_refused_as_a_dump(tmp_path):
    with sqlite3.connect(tmp_path / "site.sqlite") as database:
        database.execute("CREATE TABLE node (nid INT)")
    assert "is from SQLite" in get_refusal(tmp_path, tmp_path / "site.sqlite")
    with tarfile.open(tmp_path / "site.tar.gz", "w:gz") as archive:
        archive.add(MYSQL8, "mysite.txt")
    assert "an archive without a .sql file" in get_refusal(tmp_path, tmp_path / "site.tar.gz")


def test_missing_dump_file_is_reported(tmp_path):
    assert "no such file" in get_refusal(tmp_path, tmp_path / "none")


def test_sql_dump_is_read_only_once_for_all_nodes(tmp_path, monkeypatch):
    (tmp_path / "d.sql").write_text(PLAIN)
    prepared = dumps.prepare_dump(tmp_path / "d.sql", tmp_path / "cache")
    monkeypatch.setattr(dumps, "open_decompressed", None)
    assert dumps.prepare_dump(tmp_path / "d.sql", tmp_path / "cache") is prepared
