"""What a run says and leaves as it is: data that a daemon does not take, changes that a live cluster does not take,
a root that is shut out.
"""

import pytest

from tests.lab.nodes import ADDRESSES, converge, eventually, everywhere, holder, on, pyinfra, refused, unhealthy

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

CNF = "/etc/mysql/mariadb.conf.d/99-webha-galera.cnf"
RUNS = f"systemctl show -p MainPID --value mariadb; sha256sum < {CNF}; ls /var/lib/webha"


@pytest.mark.parametrize(
    ("data", "words"),
    [
        ("innodb_buffer_pool_size=10T", "innodb_buffer_pool_size"),
        ('wsrep_provider_options={"gcache.sise": "1G"}', "gcache.sise"),
        ('wsrep_provider_options={"evs.suspect_timeout": "2seconds"}', "2seconds"),
    ],
)
def test_a_configuration_that_mariadb_rejects_is_not_installed(data: str, words: str) -> None:
    before = everywhere(RUNS)
    said = refused("tasks/galera.py", "--data", data)
    assert "MariaDB refuses this configuration, nothing was changed" in said
    assert words in said
    assert everywhere(RUNS) == before
    assert unhealthy() == ""


@pytest.mark.long
def test_mariadb_root_password_causes_no_failover_and_is_reported_by_status_and_deploy() -> None:
    here = holder()
    for name in ADDRESSES:
        on(name, "mariadb -e \"ALTER USER root@localhost IDENTIFIED BY 'x'\"", check=False)
    try:
        assert "Access denied" in on(here, "mariadb -e 'SELECT 1' 2>&1", check=False)
        run = pyinfra("tasks/status.py")
        assert run.code == 1
        assert "root cannot log in to MariaDB through the socket on" in run.text
        assert "galera_new_cluster" not in run.text
        said = refused("tasks/galera.py")
        assert "root cannot log in to MariaDB through the socket on" in said
        assert on(here, "sleep 15; attrd_updater -n webha-ready -Q -N $(uname -n) | grep -c 'value=.1000'") == "1"
        assert holder() == here
    finally:
        for name in ADDRESSES:
            on(name, "mariadb -px -e 'ALTER USER root@localhost IDENTIFIED VIA unix_socket'", check=False)
    eventually(lambda: pyinfra("tasks/status.py").code == 0, 60, "healthy again")
    assert converge("tasks/galera.py").converged
