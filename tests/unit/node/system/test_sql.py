"""How programs on a node query MariaDB.

Option files are ignored, and a denied root login does not mean that the database is down.
"""

import pytest

from tests.unit.stubs import NAMES, fake_program
from webha_node.failover import ready
from webha_node.galera import machine
from webha_node.galera.decisions import derive_database_state
from webha_node.system import sql

DENIED = "ERROR 1045 (28000): Access denied for user 'root'@'localhost' (using password: NO)"
CANNOT_CONNECT = "ERROR 2002 (HY000): Can't connect to local server through socket '/run/mysqld/mysqld.sock' (2)"
UNIT_PROPERTIES = "ActiveState=active\\nJob=0\\nUnitFileState=enabled\\nInactiveEnterTimestampMonotonic=42\\nMainPID=0"
ROWS = "wsrep_local_state_comment\\tSynced\\nwsrep_cluster_status\\tPrimary\\nwsrep_ready\\tON\\n"


@pytest.fixture
def fake_mariadb(tmp_path, monkeypatch):
    """Return a function that sets the fake MariaDB's reply, as shell code, for each account."""

    def set_replies(**accounts):
        cases = "".join(f"*--user={name}*) {body};;\n" for name, body in accounts.items())
        fake_program(tmp_path, "mariadb", f'echo "$*" >> {tmp_path}/asked\ncase "$*" in\n{cases}esac')
        fake_program(tmp_path, "runuser", '[ "$1 $2 $3" = "-u mysql --" ] || exit 9\nshift 3\nexec "$@"')
        fake_program(tmp_path, "systemctl", f"printf '{UNIT_PROPERTIES}\\n'")

    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    set_replies.list_calls = lambda: (tmp_path / "asked").read_text().splitlines()
    return set_replies


def build_error_reply(message):
    return f'echo "{message}" >&2; exit 1'


def test_mariadb_client_ignores_option_files_and_connects_by_socket(fake_mariadb):
    fake_mariadb(root="echo 1")
    assert sql.run_query("SELECT 1").stdout == "1\n"
    (call,) = fake_mariadb.list_calls()
    assert call.startswith("--no-defaults --protocol=socket --socket=/run/mysqld/mysqld.sock --user=root ")
    assert call.endswith("-e SELECT 1")


@pytest.mark.parametrize("code", ["1045 (28000)", "1698 (28000)", "4151 (HY000)", "1862 (HY000)", "1820 (HY000)"])
def test_sql_query_falls_back_to_the_mysql_account_if_root_login_is_denied(fake_mariadb, code):
    fake_mariadb(root=build_error_reply(f"ERROR {code}: No"), mysql="echo 1")
    assert sql.run_query("SELECT 1").stdout == "1\n"
    assert len(fake_mariadb.list_calls()) == 2


def test_sql_query_is_not_retried_with_another_account_if_mariadb_is_down(fake_mariadb):
    fake_mariadb(root=build_error_reply(CANNOT_CONNECT), mysql="echo 1")
    assert sql.run_query("SELECT 1").returncode == 1
    assert len(fake_mariadb.list_calls()) == 1
    assert sql.find_login_error(CANNOT_CONNECT) is None


def build_checks():
    return ready.ReadinessChecks(ready.Values(NAMES[0], 3, "/srv", 8081, 1.0, 8.0))


def test_database_health_check_passes_through_the_mysql_account_if_root_login_is_denied(fake_mariadb):
    fake_mariadb(root=build_error_reply(DENIED), mysql=f"printf '{ROWS}'")
    build_checks().check_database()


def test_database_health_check_detects_a_non_primary_galera_node_even_if_root_login_is_denied(fake_mariadb):
    fake_mariadb(root=build_error_reply(DENIED), mysql=f"printf '{ROWS.replace('Primary', 'non-Primary')}'")
    with pytest.raises(ready.CheckFailedError, match="non-Primary"):
        build_checks().check_database()


def test_database_health_check_passes_if_all_logins_are_denied_but_fails_if_mariadb_is_down(fake_mariadb):
    fake_mariadb(root=build_error_reply(DENIED), mysql=build_error_reply(DENIED))
    build_checks().check_database()
    fake_mariadb(root=build_error_reply(CANNOT_CONNECT), mysql=build_error_reply(CANNOT_CONNECT))
    with pytest.raises(ready.CheckFailedError, match="Can't connect"):
        build_checks().check_database()


@pytest.mark.parametrize(
    ("mysql", "kind"),
    [
        (f"printf '{ROWS}wsrep_cluster_state_uuid\\tx\\n'", "primary"),
        (build_error_reply(DENIED), "unknown"),
        (build_error_reply(CANNOT_CONNECT), "unknown"),
    ],
)
def test_galera_recovery_treats_a_database_it_cannot_query_as_unknown(fake_mariadb, mysql, kind):
    fake_mariadb(root=build_error_reply(DENIED), mysql=mysql)
    observation = machine.Machine(NAMES[0], {NAMES[0]: "10.0.0.133"}).observe_database()
    assert derive_database_state(observation, "", None, False).kind == kind
