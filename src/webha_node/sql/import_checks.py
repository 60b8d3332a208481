"""Checks of an imported database: count its objects and test them with the site's own account."""

import re
from collections.abc import Iterable

from webha_node.sql import database
from webha_node.sql.dump import decode_for_display
from webha_node.sql.login import Login
from webha_node.system.sql import decode_hex_rows, quote_identifier

MAX_LISTED_PROBLEMS = 5  # problems that are reported in full
_OBJECT_KINDS = ("table", "view", "trigger", "function", "procedure", "event")
_OBJECT_COUNTS_QUERY = """SELECT (SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='{0}' AND \
table_type<>'VIEW' AND table_name<>'{1}'),
(SELECT COUNT(*) FROM information_schema.views WHERE table_schema='{0}'), \
(SELECT COUNT(*) FROM information_schema.triggers WHERE trigger_schema='{0}'),
(SELECT COUNT(*) FROM information_schema.routines WHERE routine_schema='{0}' AND routine_type='FUNCTION'),
(SELECT COUNT(*) FROM information_schema.routines WHERE routine_schema='{0}' AND routine_type='PROCEDURE'),
(SELECT COUNT(*) FROM information_schema.events WHERE event_schema='{0}'),
@@event_scheduler"""
_SCHEDULER_OFF_MESSAGE = (
    "the events do not run, because MariaDB's event scheduler is off: have the site's cron do their work"
)
_VIEWS_QUERY = "SELECT HEX(table_name) FROM information_schema.views WHERE table_schema='{0}' ORDER BY 1"
# Each table with triggers, the event that fires them, and a writable column.
_TRIGGERS_QUERY = """SELECT HEX(t.event_object_table), HEX(t.event_manipulation), HEX(MIN(c.column_name)) FROM \
information_schema.triggers t
JOIN information_schema.columns c ON c.table_schema=t.trigger_schema AND c.table_name=t.event_object_table AND \
c.generation_expression IS NULL
WHERE t.trigger_schema='{0}' GROUP BY 1, 2 ORDER BY 1, 2"""
# Rewriting or deleting one row fires the table's BEFORE and AFTER triggers.
_TRIGGER_TEST_STATEMENTS = {
    "INSERT": "REPLACE INTO {0} SELECT * FROM {0} LIMIT 1",
    "UPDATE": "UPDATE {0} SET {1}={1} LIMIT 1",
    "DELETE": "DELETE FROM {0} LIMIT 1",
}
_ERROR_PATTERN = re.compile(r"^(ERROR (\d+) \(\w+\)) at line (\d+): (.*)$", re.MULTILINE)
# Errors for missing privileges or objects. Other errors come from the rules of a trigger or key, which a single test
# row cannot be expected to satisfy.
_BROKEN_OBJECT_ERRORS = {"1044", "1045", "1049", "1054", "1142", "1143", "1146", "1227", "1305", "1356", "1370", "1449"}
OTHER_DATABASE_HINT = (
    "It names another database. If that is the site's name on the old server, "
    "dump again with mysqldump --databases NAME: then it is left out"
)
ACCESS_DENIED_ERRORS = {"1044", "1142", "1370"}  # the site's account has all privileges on its own database
# Warnings that a stored value differs from the dump: out of range, truncated, of the wrong type, or with invalid
# characters.
_CHANGED_VALUE_PATTERN = re.compile(rb"^Warning \(Code (1264|1265|1292|1366|1406)\): (.*)$")
_CHARSET_WARNING = b"Incorrect string value"


def describe_imported_objects(database_name: str, marker_table: str) -> list[str]:
    """Return messages that count the objects in the database and warn if its events never run.

    The marker table is not counted.
    """
    *numbers, scheduler = database.run_sql(_OBJECT_COUNTS_QUERY.format(database_name, marker_table)).split()
    counts = [(int(number), kind) for number, kind in zip(numbers, _OBJECT_KINDS, strict=True)]
    summary = ", ".join(f"{number} {kind}{'s' * (number != 1)}" for number, kind in counts if number or kind == "table")
    has_idle_events = counts[-1][0] > 0 and scheduler != "ON"
    return [f"imported: {summary}", *([_SCHEDULER_OFF_MESSAGE] if has_idle_events else [])]


def find_view_and_trigger_problems(database_name: str, login: Login) -> list[str]:
    """Test each view and trigger with the site's account, and return a message for each failure.

    Triggers are tested by writing one row in a transaction that is rolled back, so nothing changes.
    """
    views = [name for (name,) in decode_hex_rows(database.run_sql(_VIEWS_QUERY.format(database_name)))]
    triggers = decode_hex_rows(database.run_sql(_TRIGGERS_QUERY.format(database_name)))
    tests = {f"the view {view} cannot be read": f"SELECT * FROM {quote_identifier(view)} LIMIT 0" for view in views}
    for table, event, column in triggers:
        statement = _TRIGGER_TEST_STATEMENTS[event].format(quote_identifier(table), quote_identifier(column))
        tests[f"a trigger of the table {table} fails ({event})"] = statement
    tests = {text: test for text, test in tests.items() if test.isprintable()}  # errors are matched by line
    statements = [f"START TRANSACTION; {statement}; ROLLBACK;" for statement in tests.values()]
    _, errors = login.run_sql_despite_errors("\n".join(("SET SESSION sql_mode='';", *statements)), database_name)
    errors_by_line = {
        int(line): f"{kind}: {message}"
        for kind, number, line, message in _ERROR_PATTERN.findall(errors)
        if number in _BROKEN_OBJECT_ERRORS
    }
    problems = [f"{text}: {errors_by_line[line]}" for line, text in enumerate(tests, 2) if line in errors_by_line]
    messages = problems[:MAX_LISTED_PROBLEMS]
    if len(problems) > MAX_LISTED_PROBLEMS:
        messages.append(f"and {len(problems) - MAX_LISTED_PROBLEMS} more of this kind")
    if any(error.split()[1] in ACCESS_DENIED_ERRORS for error in errors_by_line.values()):
        messages.append(OTHER_DATABASE_HINT)
    return messages


def describe_changed_values(warnings: Iterable[bytes]) -> list[str]:
    """Return messages about values that MariaDB altered on import, based on its client's warnings."""
    count, first_warning, charset_warning = 0, b"", b""
    for line in warnings:
        if (match := _CHANGED_VALUE_PATTERN.match(line)) is not None:
            count += 1
            first_warning = first_warning or match[2]
            charset_warning = charset_warning or (match[2] if _CHARSET_WARNING in match[2] else b"")
    if charset_warning:
        return [
            (
                "the dump has text in another character set than it says "
                f"({decode_for_display(charset_warning)}), so some letters become ?. Take the dump as it was made, or "
                "convert it from the code page in which it was saved (iconv -f CODE_PAGE -t UTF-8 OLD > NEW)"
            )
        ]
    if count:
        return [f"{count} values do not fit, and are changed. The first: {decode_for_display(first_warning)}"]
    return []
