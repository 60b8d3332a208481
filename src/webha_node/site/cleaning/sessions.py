"""Empty a site's sessions and caches. The statements run under the site's account, because it chose the tables."""

from webha_node.site import layout, state_folders, writable
from webha_node.site.application import Application
from webha_node.site.cleaning import findings
from webha_node.site.cleaning.processes import create_kept_dir, empty_folder
from webha_node.site.transfer.importer import detect_current_app
from webha_node.site.transfer.table_prefix import find_prefixes
from webha_node.sql.login import open_temporary_login
from webha_node.system.files import write_atomically
from webha_node.system.refusal import ChangeError
from webha_node.system.sql import decode_hex_rows, quote_identifier
from webha_node.web.account import find_account

_TABLES_QUERY = "SELECT HEX(table_name) FROM information_schema.tables WHERE table_schema=DATABASE()"
_EVENTS_QUERY = "SELECT HEX(event_name) FROM information_schema.events WHERE event_schema=DATABASE()"
# Drupal's sessions, and its cache bins, one of which holds the compiled service container.
_DRUPAL_TABLES_QUERY = """SELECT HEX(table_name) FROM information_schema.columns WHERE table_schema=DATABASE()
AND (table_name='sessions' AND column_name='sid' OR LEFT(table_name, 6)='cache_' AND column_name='checksum')"""
_WORDPRESS_STATEMENTS = {
    "usermeta": "DELETE FROM {} WHERE meta_key='session_tokens'",
    "users": "UPDATE {} SET user_activation_key='' WHERE user_activation_key<>''",  # links that reset a password
    "woocommerce_sessions": "TRUNCATE {}",
}


def empty_sessions(application: Application, label: str) -> None:
    """Log everybody out, disable the database's events, empty the caches, and print what the owner must judge."""
    root, app = application.root, detect_current_app(application.root)
    empty_folder(root / state_folders.SESSIONS_DIR)
    with open_temporary_login(application.site.user, find_account(root)) as login:

        def select_texts(query: str) -> list[str]:
            return [text for (text,) in decode_hex_rows(login.run_sql(query, application.site.database))]

        tables = select_texts(_TABLES_QUERY)
        statements = [f"ALTER EVENT {quote_identifier(name)} DISABLE" for name in select_texts(_EVENTS_QUERY)]
        if app.family == "drupal":
            statements += [f"TRUNCATE {quote_identifier(name)}" for name in select_texts(_DRUPAL_TABLES_QUERY)]
        for prefix in find_prefixes(tables):
            statements += [
                text.format(prefix + name) for name, text in _WORDPRESS_STATEMENTS.items() if prefix + name in tables
            ]
        script = ";\n".join(("SET foreign_key_checks=0", *statements))
        _, errors = login.run_sql_despite_errors(script, application.site.database)
        found = findings.search_database(tables, select_texts)
    if release := layout.get_current_release(root):
        writable.remove_cache_folders(root, app)
        writable.create_folders(root, release)
        writable.delete_discarded_folders(root)
    try:
        if tables:
            application.rebuild_caches(release or "")
    except ChangeError as error:
        print(f"The application could not rebuild its caches: {error}")
    if refusals := [line for line in errors.splitlines() if line.startswith("ERROR")]:
        found["Errors while sessions were deleted (drop unknown triggers, and clean again)"] = refusals
    found |= findings.search_files(root, app)
    write_atomically(create_kept_dir(label) / findings.FILE_NAME, findings.format_findings(found), 0o600)
    print(findings.format_findings(found, findings.MAX_SHOWN), end="")
