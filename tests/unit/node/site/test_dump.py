"""Rewriting of imported dumps: statements are adapted or dropped, and rows are never changed."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha_node.sql.collations import make_collation_mapper
from webha_node.sql.database import DatabaseError
from webha_node.sql.dump import DumpError, rewrite_dump

COLLATIONS_BEFORE_10_10 = {
    "utf8mb4_general_ci",
    "utf8mb4_unicode_520_ci",
    "utf8mb4_bin",
    "utf8mb3_general_ci",
    "latin1_swedish_ci",
}
NEWER_COLLATIONS = COLLATIONS_BEFORE_10_10 | {
    *("utf8mb4_uca1400_nopad_ai_ci", "utf8mb4_uca1400_nopad_as_cs", "utf8mb4_uca1400_ai_ci", "utf8mb4_nopad_bin"),
    "utf8mb4_uca1400_swedish_nopad_ai_ci",
}
MYSQL8 = Path(__file__).parents[2] / "site" / "mysql8.sql"


def rewrite_lines(*lines: bytes) -> list[bytes]:
    return list(rewrite_dump(lines, make_collation_mapper(COLLATIONS_BEFORE_10_10.__contains__)))


def test_mysql_8_dump_is_rewritten_for_mariadb():
    text = b"".join(rewrite_dump(MYSQL8.open("rb"), make_collation_mapper(COLLATIONS_BEFORE_10_10.__contains__)))
    assert b"`name` varchar(64) CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_520_ci NOT NULL" in text
    assert b"`value` varchar(255) COLLATE utf8mb4_bin" in text
    assert b") ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_520_ci;" in text
    assert b"'COLLATE utf8mb4_0900_ai_ci ENGINE=MyISAM'" in text
    assert b"DEFINER=" not in text
    assert [keyword for keyword in (b"LOCK TABLES", b"GTID_PURGED", b"SQL_LOG_BIN") if keyword in text] == []


@pytest.mark.parametrize(
    ("name", "older", "newer"),
    [
        ("utf8mb4_general_ci", "utf8mb4_general_ci", "utf8mb4_general_ci"),
        ("utf8mb4_0900_ai_ci", "utf8mb4_unicode_520_ci", "utf8mb4_uca1400_nopad_ai_ci"),
        ("utf8mb4_0900_as_cs", "utf8mb4_bin", "utf8mb4_uca1400_nopad_as_cs"),
        ("utf8mb4_0900_bin", "utf8mb4_bin", "utf8mb4_nopad_bin"),
        ("utf8mb4_sv_0900_ai_ci", None, "utf8mb4_uca1400_swedish_nopad_ai_ci"),
        ("utf8mb4_ja_0900_as_cs", None, None),
        ("utf8mb4_uca1400_ai_ci", "utf8mb4_unicode_520_ci", "utf8mb4_uca1400_ai_ci"),
        ("gb18030_chinese_ci", None, None),
    ],
)
def test_unsupported_collation_in_a_dump_is_mapped_to_the_nearest_supported_one_or_refused(name, older, newer):
    for known, expected in ((COLLATIONS_BEFORE_10_10, older), (NEWER_COLLATIONS, newer)):
        map_collation = make_collation_mapper(known.__contains__)
        if expected is None:
            with pytest.raises(DumpError, match=f"no collation {name}, and none that sorts like it"):
                map_collation(name.encode())
        else:
            assert map_collation(name.encode()) == expected.encode()


def test_database_error_during_a_collation_lookup_is_not_treated_as_an_unsupported_collation():
    def fail_lookup(_name: str) -> bool:
        raise DatabaseError("ERROR 2002")

    with pytest.raises(DatabaseError):
        make_collation_mapper(fail_lookup)(b"utf8mb4_bin")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (b"  `a` text COLLATE utf8mb4_0900_ai_ci,\n", b"  `a` text COLLATE utf8mb4_unicode_520_ci,\n"),
        (b"  `a` text COLLATE 'latin1_swedish_ci',\n", b"  `a` text COLLATE 'latin1_swedish_ci',\n"),
        (b"  `a` text COMMENT 'we collate data',\n", b"  `a` text COMMENT 'we collate data',\n"),
        (
            b"/*!50003 SET collation_connection  = utf8mb4_0900_ai_ci */ ;\n",
            b"/*!50003 SET collation_connection  = utf8mb4_unicode_520_ci */ ;\n",
        ),
        (
            b"/*!50003 SET collation_connection  = @saved_col_connection */ ;\n",
            b"/*!50003 SET collation_connection  = @saved_col_connection */ ;\n",
        ),
        (b") ENGINE=Aria DEFAULT CHARSET=utf8mb4 ROW_FORMAT=PAGE;\n", b") ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;\n"),
        (b") ENGINE=InnoDB ROW_FORMAT=COMPACT;\n", b") ENGINE=InnoDB;\n"),
        (b") ENGINE=InnoDB ROW_FORMAT=COMPRESSED;\n", b") ENGINE=InnoDB ROW_FORMAT=COMPRESSED;\n"),
        (
            b"  `my_row_id` bigint unsigned NOT NULL AUTO_INCREMENT /*!80023 INVISIBLE */,\n",
            b"  `my_row_id` bigint unsigned NOT NULL AUTO_INCREMENT INVISIBLE,\n",
        ),
        (
            b"  `my_row_id` bigint UNSIGNED NOT NULL INVISIBLE,\n",
            b"  `my_row_id` bigint UNSIGNED NOT NULL DEFAULT 0 INVISIBLE,\n",
        ),
        (b"  ADD KEY `a` (`b`) INVISIBLE,\n", b"  ADD KEY `a` (`b`),\n"),
        (
            b"CREATE TABLE a (b INT) TYPE=MyISAM COMMENT='TYPE=MyISAM';\n",
            b"CREATE TABLE a (b INT) ENGINE=InnoDB COMMENT='TYPE=MyISAM';\n",
        ),
        (b"ENGINE = MyISAM\n", b"ENGINE=InnoDB\n"),
        (
            b"(PARTITION p0 VALUES LESS THAN (9) ENGINE = MyISAM) */;\n",
            b"(PARTITION p0 VALUES LESS THAN (9) ENGINE=InnoDB) */;\n",
        ),
        (
            b"CREATE SEQUENCE `s` increment by 1 cache 1000 nocycle ENGINE=Aria;\n",
            b"CREATE SEQUENCE `s` increment by 1 nocache nocycle ENGINE=InnoDB;\n",
        ),
        (b"CREATE DEFINER=`a b`@`%` VIEW `v` AS SELECT 1;\n", b"CREATE VIEW `v` AS SELECT 1;\n"),
        (b'CREATE DEFINER="a"@"b" VIEW `v` AS SELECT 1;\n', b"CREATE VIEW `v` AS SELECT 1;\n"),
        (b"CREATE DEFINER = admin@10.0.0.1 FUNCTION f()\n", b"CREATE FUNCTION f()\n"),
        (b"CREATE DEFINER=CURRENT_USER() VIEW v AS SELECT 1;\n", b"CREATE VIEW v AS SELECT 1;\n"),
        (b"DELIMITER ;;\n", b"DELIMITER ;;\n"),
        (b"delimiter $\n", b"delimiter $\n"),
        *(
            (line, None)
            for line in (
                b"CREATE DATABASE /*!32312 IF NOT EXISTS*/ `old` /*!40100 DEFAULT CHARACTER SET utf8mb4 */;\n",
                b"USE `old`;\n",
                b"ALTER DATABASE `old` CHARACTER SET latin1 COLLATE latin1_swedish_ci ;\n",
                b"/*!40000 DROP DATABASE IF EXISTS `drupal`*/;\n",
                b"/*M!999999\\- enable the sandbox mode */ \n",
                b"/*!999999\\- enable the sandbox mode */ \n",
                b"SET GLOBAL gtid_slave_pos='0-1-2';\n",
                b"/*!50606 SET GLOBAL INNODB_STATS_AUTO_RECALC=OFF */;\n",
                b"SET @@SESSION.SQL_LOG_BIN= 0;\n",
                b"SET sql_log_bin=0;\n",
                b"GRANT ALL ON *.* TO `old`@`%`;\n",
                b"CREATE USER `old`@`%`;\n",
                b"FLUSH PRIVILEGES;\n",
                b"/*! FLUSH PRIVILEGES */;\n",
                b"CHANGE MASTER TO MASTER_LOG_FILE='a', MASTER_LOG_POS=4;\n",
                b"STOP ALL SLAVES;\n",
                b"SET ROLE mariadb_dump_import_role;\n",
                b"  USE `old`;\n",
            )
        ),
    ],
)
def test_dump_import_rewrites_or_drops_incompatible_sql_lines_and_keeps_the_rest(line, expected):
    assert rewrite_lines(line) == ([] if expected is None else [expected])


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (
            (b"USE `a`;\n", b"USE `b`;\n"),
            r"the dump has several databases \(a, b\): dump only the site's \(mysqldump a\)",
        ),
        ((b"CREATE TABLE `a`.`t` (i INT);\n", b"CREATE TABLE b.t (i INT);\n"), "the dump has several databases"),
        ((b"  `a` text COLLATE utf8mb4_sv_0900_ai_ci,\n",), "no collation utf8mb4_sv_0900_ai_ci"),
        ((b"\\! touch /tmp/x\n",), "a command of the mariadb client"),
        ((b"system touch /tmp/x\n",), "a command of the mariadb client"),
        ((b"source /etc/passwd\n",), "a command of the mariadb client"),
    ],
)
def test_dump_with_several_databases_an_unknown_collation_or_client_commands_is_refused(lines, message):
    with pytest.raises(DumpError, match=message):
        rewrite_lines(*lines)


def test_dump_may_name_its_single_database_with_any_quoting_or_letter_case():
    lines = (b"CREATE DATABASE IF NOT EXISTS shop DEFAULT CHARACTER SET = utf8mb4;\n", b"Use Shop;\n", b'USE "shop";\n')
    assert rewrite_lines(*lines, b"USE `shop`;\n") == []


def test_dump_import_skips_the_mysql_system_database():
    """mysqldump --all-databases writes the system database next to the site's."""
    site = [b"CREATE TABLE `node` (i INT);\n", b"INSERT INTO `node` VALUES (1);\n"]
    accounts = (b"USE `mysql`;\n", b"CREATE TABLE `db` (\n", b"i INT);\n", b"INSERT INTO `db` VALUES\n", b"(1);\n")
    assert rewrite_lines(*accounts, b"USE `shop`;\n", *site, *accounts) == site


@pytest.mark.parametrize(
    "names",
    [
        b"USE `Shop`;\n",
        b"-- Host: localhost    Database: shop\n",
        b"-- Database: `shop`\n",
        b"CREATE TABLE shop.a (i INT);\n",
    ],
)
def test_dump_import_strips_the_source_database_name_from_qualified_names(names):
    trigger = (
        b"BEGIN INSERT INTO shop.log VALUES (`shop` . `f`(shop.log.i), 'shop.log', \"it's shop.log\", workshop.a); "
        b"END;;\n"
    )
    rows = b"INSERT IGNORE INTO `shop`.`log` VALUES ('shop.log'),\n"
    assert rewrite_lines(names, b"DELIMITER ;;\n", trigger, b"DELIMITER ;\n", rows, b"('insert into shop.log');\n")[
        -4:
    ] == [
        b"BEGIN INSERT INTO log VALUES (`f`(log.i), 'shop.log', \"it's shop.log\", workshop.a); END;;\n",
        b"DELIMITER ;\n",
        b"INSERT IGNORE INTO `log` VALUES ('shop.log'),\n",
        b"('insert into shop.log');\n",
    ]


@pytest.mark.parametrize(
    "lines",
    [
        [b"CREATE TABLE `shop` (i INT);\n", b"CREATE VIEW v AS SELECT\n", b"`shop`.`i`\n", b"FROM `shop`;\n"],
        [b"CREATE VIEW v AS select `shop`.`i` AS `i` from (`a` `shop` join `b`);\n"],
        [b"CREATE VIEW v AS SELECT shop.i\n", b"FROM a AS shop JOIN b;\n"],
    ],
    ids=["a table", "an alias", "an alias of another line"],
)
def test_dump_import_keeps_a_table_or_alias_prefix_that_equals_the_database_name(lines):
    assert rewrite_lines(b"USE `shop`;\n", *lines) == lines


def test_dump_import_strips_the_database_prefix_even_if_the_name_also_appears_in_a_comment_or_string():
    body = (
        b"DELIMITER ;;\n",
        b"BEGIN -- as the shop wants it\n",
        b"/* shop */ INSERT INTO shop.log VALUES ('the shop'); # shop\n",
        b"END;;\n",
    )
    assert rewrite_lines(b"USE `shop`;\n", *body) == [line.replace(b"shop.log", b"log") for line in body]


@pytest.mark.parametrize(
    "lines",
    [
        (b"CREATE TABLE `shop`.`a` (\n", b"`shop` int,\n", b"KEY `shop` (`shop`));\n"),
        (b"CREATE TRIGGER t AFTER INSERT ON a FOR EACH ROW\n", b"INSERT INTO `shop`.`log` (`shop`) VALUES (1);\n"),
    ],
)
def test_dump_import_strips_the_database_prefix_even_if_a_column_has_the_same_name_as_the_database(lines):
    assert rewrite_lines(b"USE `shop`;\n", *lines) == [line.replace(b"`shop`.", b"") for line in lines]


@pytest.mark.parametrize("name", [b"new", b"old"])
def test_dump_import_keeps_new_and_old_row_references_in_triggers_if_the_database_is_named_new_or_old(name):
    trigger = b"CREATE TRIGGER t BEFORE UPDATE ON a FOR EACH ROW SET NEW.i = OLD.i;\n"
    assert rewrite_lines(b"-- Host: localhost    Database: " + name + b"\n", trigger)[1:] == [trigger]


def test_dump_import_does_not_take_a_dot_in_a_quoted_table_name_for_a_database_prefix():
    lines = [b"CREATE TABLE `2024.orders` (i INT);\n", b'CREATE TABLE "2025.orders" (i INT);\n']
    assert rewrite_lines(b"USE `shop`;\n", *lines) == lines


def test_dump_import_does_not_mistake_a_column_named_type_in_a_trigger_for_a_storage_engine_option():
    lines = [b"DELIMITER ;;\n", b"CREATE TRIGGER t BEFORE INSERT ON a FOR EACH ROW SET NEW.type = csv;;\n"]
    assert rewrite_lines(*lines) == lines


@pytest.mark.parametrize(
    "lines",
    [
        (b"CREATE TABLE t (\n", b"source varchar(20),\n", b"system int\n", b");\n"),
        (
            b"DELIMITER ;;\n",
            b"CREATE PROCEDURE p() SELECT * FROM t\n",
            b"USE INDEX (a);\n",
            b"LOCK TABLES t;\n",
            b";;\n",
        ),
        (b"/*\n", b"Source Server : old\n", b"*/\n", b"CREATE TABLE t (i INT);\n"),
    ],
    ids=["columns", "a body", "a comment"],
)
def test_dump_import_does_not_take_a_continuation_line_for_a_new_statement(lines):
    assert rewrite_lines(*lines) == list(lines)


VALUES = st.binary(max_size=80).map(
    lambda raw: b"'" + raw.replace(b"\\", b"\\\\").replace(b"'", b"\\'").replace(b"\r", b"") + b"'"
)


@given(
    st.sampled_from([b"INSERT INTO `a` VALUES", b"REPLACE INTO `a` VALUES", b"insert into a values"]),
    st.lists(VALUES),
    st.booleans(),
)
def test_dump_import_never_changes_row_data(statement_start, rows, escaped):
    """With escaped or literal line breaks; the statement ends at the first semicolon outside a string."""
    written = [row.replace(b"\n", b"\\n") if escaped else row for row in rows]
    text = (
        statement_start
        + b"\n"
        + b"".join(b"(" + row + b"),\n" for row in written)
        + b"('USE `x`;\nLOCK TABLES `b`;\n');\n"
    )
    lines = [line + b"\n" for line in text.split(b"\n")[:-1]]
    assert rewrite_lines(*lines) == lines
    assert rewrite_lines(*lines, b"LOCK TABLES `a`;\n") == lines


@pytest.mark.parametrize(
    "row", [b"\t(1, 'ROW_FORMAT=FIXED DEFINER=`a`@`b` ')", b"Use the form below", b"\\! ls", b") ENGINE=MyISAM"]
)
def test_dump_import_keeps_a_data_row_that_looks_like_an_sql_statement(row):
    lines = [b"INSERT INTO `a` VALUES\n", row + b",\n", b"(2);\n"]
    assert rewrite_lines(*lines) == lines


def test_dump_import_drops_all_lines_of_a_skipped_multi_line_statement():
    assert rewrite_lines(b"SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'a:1-5,\n", b"b:1-7';\n", b"CREATE TABLE x;\n") == [
        b"CREATE TABLE x;\n"
    ]


@pytest.mark.parametrize(
    "statement",
    [
        b"CREATE PROCEDURE p() SELECT 'a\nENGINE=MyISAM COLLATE utf8mb4_0900_ai_ci DEFINER=a ROW_FORMAT=FIXED\n';\n",
        b"CREATE PROCEDURE p() UPDATE t SET sequence = 1, type = memory;\n",
        b"CREATE TABLE `a ENGINE=MyISAM` (b INT);\n",
    ],
)
def test_text_that_only_looks_like_a_table_option_is_not_rewritten(statement):
    lines = statement.splitlines(keepends=True)
    assert list(rewrite_dump(lines, lambda _: b"other")) == lines
