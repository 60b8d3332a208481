"""A restore point's metadata (row counts, checksums), and selecting a point, a table or a path to restore."""

import os
import subprocess

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha_node.backup import file_restore, record, selection, table_restore
from webha_node.backup.checksums import write_checksums
from webha_node.backup.repository import BackupError, RestorePoint

HEAD = b"-- MariaDB dump 10.19\n/*!40101 SET NAMES utf8mb4 */;\n\n"
TAIL = b"\n/*!40103 SET TIME_ZONE=IFNULL(@OLD_TIME_ZONE, 'SYSTEM') */;\n-- Dump completed\n"


def build_table_section(name, rows):
    quoted = name.replace("`", "``").encode()
    text = (
        b"--\n-- Table structure for table `"
        + quoted
        + b"`\n--\nDROP TABLE IF EXISTS `"
        + quoted
        + b"`;\nCREATE TABLE `"
        + quoted
        + b"` (\n  `a` text\n);\n"
    )
    if rows:
        lines = b",\n".join(b"('" + row.encode() + b"')" for row in rows)
        text += b"INSERT INTO `" + quoted + b"` VALUES\n" + lines + b";\n"
    return text


# As mariadb-dump escapes them: a line break is two characters.
values = st.text(st.characters(codec="utf-8", exclude_characters="'\\\n\r\0\x1a"), max_size=20)
tables = st.dictionaries(
    st.text(
        st.characters(codec="utf-8", exclude_characters="\n\r\0/", exclude_categories=("Cs", "Cc", "Zl", "Zp")),
        min_size=1,
        max_size=12,
    ),
    st.lists(values, max_size=5),
    min_size=1,
    max_size=4,
)


@given(tables)
def test_dump_row_counts_match_the_rows_written_for_each_table(tmp_path_factory, rows_by_table):
    path = tmp_path_factory.mktemp("dump") / "d.sql"
    path.write_bytes(HEAD + b"".join(build_table_section(name, rows) for name, rows in rows_by_table.items()) + TAIL)
    assert record.count_dump_rows(path) == {name: len(rows) for name, rows in rows_by_table.items()}


@given(tables, st.data())
def test_table_extracted_from_a_dump_is_complete_and_contains_no_other_table(rows_by_table, data):
    name = data.draw(st.sampled_from(sorted(rows_by_table)))
    dump = HEAD + b"".join(build_table_section(key, rows) for key, rows in rows_by_table.items()) + TAIL
    head, table_section, tail = (dump[key] for key in table_restore.find_table_sections(dump, name))
    assert table_section.replace(b"--\n-- Table", b"-- Table").startswith(
        build_table_section(name, rows_by_table[name])[3:].rstrip(b"-\n")
    )
    assert HEAD[:20] in head
    assert tail == TAIL
    for other in set(rows_by_table) - {name}:
        assert b"CREATE TABLE `" + other.replace("`", "``").encode() + b"` (" not in table_section


def test_restoring_a_table_missing_from_the_dump_is_refused_with_the_available_tables():
    with pytest.raises(BackupError, match="has no table nodes; it has node"):
        table_restore.find_table_sections(HEAD + build_table_section("node", []) + TAIL, "nodes")


@settings(deadline=None)  # it runs a program
@given(
    st.sets(
        st.text(st.characters(codec="utf-8", exclude_characters="/\0"), min_size=1, max_size=20).filter(
            lambda candidate: candidate not in (".", "..") and len(candidate.encode()) < 200
        ),
        min_size=1,
        max_size=6,
    )
)
def test_backup_checksum_list_passes_sha256sum_for_any_file_name(tmp_path_factory, names):
    folder = tmp_path_factory.mktemp("tree")
    for name in names:
        (folder / name).write_text(f"of {name}")
    sums = folder.parent / f"{folder.name}.sha256"
    totals = write_checksums(folder, sums, sums.with_suffix(".db"))
    result = subprocess.run(
        ["sha256sum", "--quiet", "--strict", "-c", str(sums)],
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
        env={"LC_ALL": "C.UTF-8", "PATH": "/usr/bin:/bin"},
    )
    assert (result.returncode, result.stderr) == (0, "")
    assert totals.files == len(names)


def test_backup_reuses_the_checksum_of_a_file_with_unchanged_size_and_mtime(tmp_path):
    (folder := tmp_path / "files").mkdir()
    (tmp_path / "cache").write_text("damaged by a power cut")
    lists = []
    for text, mtime in (("x", 1), ("y", 1), ("y", 2)):
        (folder / "a").write_text(text)
        os.utime(folder / "a", ns=(mtime, mtime))
        write_checksums(folder, tmp_path / "list", tmp_path / "cache")
        lists.append((tmp_path / "list").read_text())
    assert lists[0] == lists[1] != lists[2]


def test_backup_state_entries_persist_until_cleared_and_the_time_of_a_backup_request_is_read_from_its_file(tmp_path):
    assert record.read_backup_state(tmp_path) == {}
    record.update_backup_state(tmp_path, last={"point": "x"}, failed={"why": "y"})
    record.update_backup_state(tmp_path, failed=None)
    assert record.read_backup_state(tmp_path) == {"last": {"point": "x"}}
    assert record.read_request_time(tmp_path) == 0
    (tmp_path / record.REQUEST_FILE_NAME).write_text("12.5\n")
    assert record.read_request_time(tmp_path) == 12.5


POINTS = [RestorePoint("0123abcd", "2026-11-24T03:15:00", "ha"), RestorePoint("0123ffff", "2026-11-25T03:15:00", "ha")]


def test_restore_point_is_selected_by_id_or_latest_and_ambiguous_or_unknown_ids_are_refused():
    assert selection.select_restore_point(POINTS, "latest") is POINTS[1]
    assert selection.select_restore_point(POINTS, "0123abcd") is POINTS[0]
    for name, message in (("0123", "more than one"), ("ffff", "no restore point")):
        with pytest.raises(BackupError, match=message):
            selection.select_restore_point(POINTS, name)
    with pytest.raises(BackupError, match="no restore point"):
        selection.select_restore_point([], "latest")


@pytest.mark.parametrize("path", ["..", "../etc/passwd", "a/../../b", "/", "", "."])
def test_restore_path_that_is_not_below_the_docroot_is_refused(path):
    with pytest.raises(BackupError, match="below the docroot"):
        file_restore.normalize_docroot_path(path)


def test_restore_path_is_normalized_relative_to_the_docroot():
    assert file_restore.normalize_docroot_path("/sites//default/./files/x.jpg") == "sites/default/files/x.jpg"
