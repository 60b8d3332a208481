"""Row data passes through the dump filters byte for byte, whatever surrounds it."""

import io
import random

import pytest

from webha_node.sql.dump import rewrite_dump
from webha_node.sql.transactions import strip_transaction_starts

TEXTS = (
    *(b"DEFINER=`a`@`b` ", b" ENGINE=MyISAM", b" ROW_FORMAT=COMPACT", b"COLLATE utf8mb4_0900_ai_ci", b"shop.orders"),
    *(b";\n", b"\nUNLOCK TABLES;\n", b"\nSTART TRANSACTION;\n", b"\nDELIMITER $$\n", b"\nUSE other;\n", b"\n-- a\n"),
    *(
        b"/*",
        b"*/",
        b"#",
        b"`",
        b"'",
        b'"',
        b"\\",
        b"\r\n",
        b"\xff\x00",
        b"\nmysqldump: [Warning] a\n",
        b"\nsource a\n",
    ),
)
SEPARATORS = (
    *(b"", b"\n", b"\r\n", b" -- it's\n", b"\n# it's\n", b"/*Data for the table `t` */\n", b"/* it's */ ", b"/**/"),
    *(b"\n/*\nINSERT it's;\n*/\n", b"/*!40000 ALTER TABLE `t` DISABLE KEYS */;", b"LOCK TABLES `t` WRITE; "),
    *(b"\nUNLOCK TABLES;", b"\nSTART TRANSACTION;", b"\nSET AUTOCOMMIT=0; ", b"\nCREATE TABLE `it's` (a int);"),
    b"\nDELIMITER ;;\nCREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW BEGIN\n-- it's\nSET @a=1;\nEND;;\nDELIMITER ;\n",
)


def generate_insert(generator):
    def generate_value():
        quote = generator.choice((b"'", b"'", b'"'))
        text = b"".join(generator.choices(TEXTS, k=generator.randrange(4))).replace(b"\\", b"\\\\")
        return quote + text.replace(quote, generator.choice((b"\\", quote)) + quote) + quote

    rows = [b"(%d,%s)" % (number, generate_value()) for number in range(generator.randint(1, 3))]
    start = generator.choice((b"INSERT INTO `t`", b"insert  into `it's`", b"REPLACE INTO t"))
    return start + b" VALUES " + generator.choice((b",", b",\n", b", -- it's;\n")).join(rows) + b";"


def filter_dump(dump):
    on_control_machine = b"".join(rewrite_dump(io.BytesIO(dump)))
    return b"".join(strip_transaction_starts(rewrite_dump(io.BytesIO(on_control_machine), lambda _: b"changed")))


@pytest.mark.parametrize("seed", range(20))
def test_dump_rewriting_keeps_random_insert_statements_intact_and_still_converts_a_later_myisam_table(seed):
    generator = random.Random(seed)  # noqa: S311
    for _ in range(50):
        inserts = [generate_insert(generator) for _ in range(4)]
        dump = b"-- Database: shop\n" + b"".join(generator.choice(SEPARATORS) + insert for insert in inserts)
        rest = filter_dump(dump + generator.choice(SEPARATORS) + b"\nCREATE TABLE z (a int) ENGINE=MyISAM;\n")
        for insert in inserts:
            before, found, rest = rest.partition(insert)
            assert found, (insert, dump)
            assert b"LOCK TABLES" not in before, dump
            assert b"START TRANSACTION" not in before, dump
        assert rest.endswith(b"ENGINE=InnoDB;\n"), dump


def test_dump_filters_do_not_rewrite_sql_keywords_inside_a_columns_default_value():
    table = b"CREATE TABLE t (a text DEFAULT 'DEFINER=a@b COLLATE utf8mb4_bin ROW_FORMAT=COMPACT');\n"
    assert filter_dump(table) == table
