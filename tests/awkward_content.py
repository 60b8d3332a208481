"""Harmless content that resembles SQL, a dump's structure, a probe's frames or a terminal's commands."""

TABLES = (
    "line\nbreak",
    "tab\tand\rreturn",
    "red\x1b[31m",
    "a`; SELECT 1; --",
    "--help",
    "@@webha-begin settings",
    "ñ\\",
)
ROW = "');\n-- Table structure for table `plain`\nDEFINER=`root`@`localhost` \\! true"
_ROW_SQL = f"CONVERT(X'{ROW.encode().hex()}' USING utf8mb4)"
_QUOTED_TABLES = [f"`{name.replace('`', '``')}`" for name in (*TABLES, "plain")]
STATEMENTS = (
    *(f"CREATE OR REPLACE TABLE {name} (id INT PRIMARY KEY, v TEXT)" for name in _QUOTED_TABLES),
    *(f"INSERT INTO {name} VALUES (1, {_ROW_SQL}), (2, '')" for name in _QUOTED_TABLES),
    "CREATE OR REPLACE VIEW `odd\tview` AS SELECT id FROM plain",
    "CREATE OR REPLACE TRIGGER stamp BEFORE INSERT ON plain FOR EACH ROW SET NEW.v = CURRENT_USER()",
    "CREATE OR REPLACE EVENT nightly ON SCHEDULE EVERY 1 DAY DO DELETE FROM plain WHERE id < 0",
    (
        "CREATE OR REPLACE PROCEDURE headings() BEGIN\n--\n-- Table structure for table `plain`\n--\n"
        "CREATE TABLE `marker` (\nid INT PRIMARY KEY);\nINSERT INTO `marker` VALUES\n(1);\n"
        "-- Dumping routines for database \nEND"
    ),
)
# The client would remove the comments and carriage returns of plain statements.
SQL = "".join(f"EXECUTE IMMEDIATE CONVERT(X'{text.encode().hex()}' USING utf8mb4);\n" for text in STATEMENTS)
