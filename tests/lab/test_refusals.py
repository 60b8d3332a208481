"""Refusals that leave a live cluster unchanged: settings that MariaDB rejects, and a root user that cannot log in."""

import pytest

from tests.lab.nodes import (
    ADDRESSES,
    converge,
    everywhere,
    expect_refusal,
    find_active_node,
    find_health_problem,
    on,
    pyinfra,
    wait_until,
)

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

CNF = "/etc/mysql/mariadb.conf.d/99-webha-galera.cnf"
READ_MARIADB_STATE = f"systemctl show -p MainPID --value mariadb; sha256sum < {CNF}; ls /var/lib/webha"


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ("innodb_buffer_pool_size=10T", "innodb_buffer_pool_size"),
        ('wsrep_provider_options={"gcache.sise": "1G"}', "gcache.sise"),
        ('wsrep_provider_options={"evs.suspect_timeout": "2seconds"}', "2seconds"),
    ],
)
def test_a_configuration_that_mariadb_rejects_is_not_installed(data: str, message: str) -> None:
    before = everywhere(READ_MARIADB_STATE)
    output = expect_refusal("tasks/galera.py", "--data", data)
    assert "MariaDB refuses this configuration, nothing was changed" in output
    assert message in output
    assert everywhere(READ_MARIADB_STATE) == before
    assert find_health_problem() == ""


@pytest.mark.long
def test_manually_set_mariadb_root_password_causes_no_failover_and_is_reported_by_status_and_deploy() -> None:
    active = find_active_node()
    for name in ADDRESSES:
        on(name, "mariadb -e \"ALTER USER root@localhost IDENTIFIED BY 'x'\"", check=False)
    try:
        assert "Access denied" in on(active, "mariadb -e 'SELECT 1' 2>&1", check=False)
        run = pyinfra("tasks/status.py")
        assert run.code == 1
        assert "root cannot log in to MariaDB through the socket on" in run.text
        assert "galera_new_cluster" not in run.text
        output = expect_refusal("tasks/galera.py")
        assert "root cannot log in to MariaDB through the socket on" in output
        assert on(active, "sleep 15; attrd_updater -n webha-ready -Q -N $(uname -n) | grep -c 'value=.1000'") == "1"
        assert find_active_node() == active
    finally:
        for name in ADDRESSES:
            on(name, "mariadb -px -e 'ALTER USER root@localhost IDENTIFIED VIA unix_socket'", check=False)
    wait_until(lambda: pyinfra("tasks/status.py").code == 0, 60, "healthy again")
    assert converge("tasks/galera.py").converged
