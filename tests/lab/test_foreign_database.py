"""A database of somebody's on a bare machine: refused in a sentence before anything changes, and still there after.

What a sentence says of it needs no lab (tests/unit/refusals); here is where it lies, as real programs and file systems
have it.
"""

from collections.abc import Iterator

import pytest

from tests.lab.nodes import everywhere, on, refused

pytestmark = [pytest.mark.needs("bare"), pytest.mark.spoils, pytest.mark.any_release]

# What people do who moved their databases to a larger disk: one machine with a shop on it.
SHOP = """
export DEBIAN_FRONTEND=noninteractive
apt-get -q update && apt-get -q -y install --no-install-recommends mariadb-server
systemctl start mariadb
mariadb -e 'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1), (2), (3)'
systemctl stop mariadb
"""  # noqa: E501
ORDERS = "systemctl start mariadb; mariadb -NBe 'SELECT COUNT(*) FROM shop.orders'; systemctl stop mariadb"


@pytest.fixture(scope="module", autouse=True)
def _shop() -> None:
    """MariaDB of somebody's on nodoha2, stopped."""
    on("nodoha2", SHOP)


@pytest.fixture(autouse=True)
def _untouched(_shop: None) -> Iterator[None]:
    """Nothing on any node may differ after the test: no package, no file, no unit."""
    command = (
        "dpkg-query -W | sha256sum; find /etc /usr/local /srv /gluster /data /var/www -type f -exec sha256sum {} + "
        "2>/dev/null | sort; ls /; systemctl is-active mariadb || true"
    )
    before = everywhere(command)
    yield
    after = everywhere(command)
    assert {name: sorted(set(before[name].split("\n")) ^ set(after[name].split("\n"))) for name in after} == {
        name: [] for name in after
    }


class TestSomebodysDatabase:
    def orders(self) -> None:
        assert on("nodoha2", ORDERS) == "3", "the shop has lost its orders"

    def test_deploy_refuses_to_overwrite_an_existing_database_on_a_new_node(self) -> None:
        said = refused("deploy.py")
        assert "nodoha2: has databases of its own (shop) and was never in the cluster" in said
        assert "nothing was changed on any node" in said
        self.orders()

    def test_existing_database_is_detected_behind_a_symlinked_data_directory(self) -> None:
        on("nodoha2", "mv /var/lib/mysql /srv/mysql; ln -s /srv/mysql /var/lib/mysql")
        try:
            assert "nodoha2: has databases of its own (shop)" in refused("tasks/galera.py")
            self.orders()
        finally:
            on("nodoha2", "rm /var/lib/mysql; mv /srv/mysql /var/lib/mysql")

    @pytest.mark.parametrize(
        ("file", "runs"), [("/etc/mysql/my.cnf", False), ("/etc/mysql/conf.d/zz-theirs.cnf", True)]
    )
    def test_existing_database_is_detected_in_a_custom_mariadb_datadir(self, file: str, runs: bool) -> None:
        real = on("nodoha2", f"readlink -m {file}")  # my.cnf is a link of Debian's alternatives
        on(
            "nodoha2",
            (
                f"[ ! -e {real} ] || cp -a {real} /root/kept; mv /var/lib/mysql /srv/db; "
                f"printf '[mysqld]\\ndatadir = /srv/db\\n' >> {real}"
            ),
        )
        if runs:
            on("nodoha2", "systemctl start mariadb")
        try:
            said = refused("tasks/galera.py")
            assert "nodoha2: mariadbd keeps its data in /srv/db" in said
            self.orders()
        finally:
            on(
                "nodoha2",
                (
                    f"systemctl stop mariadb; mv /srv/db /var/lib/mysql; rm {real}; [ ! -e /root/kept ] || "
                    f"mv /root/kept {real}"
                ),
            )

    def test_existing_database_is_detected_on_a_separately_mounted_disk(self) -> None:
        on(
            "nodoha2",
            (
                "mv /var/lib/mysql /srv/kept; mkdir /var/lib/mysql; mount -t tmpfs -o size=400m tmpfs /var/lib/mysql; "
                "mkdir -m 700 /var/lib/mysql/lost+found; cp -a /srv/kept/. /var/lib/mysql/; chown mysql: /var/lib/mysql"
            ),
        )
        try:
            assert "nodoha2: has databases of its own (shop)" in refused("tasks/galera.py")
            self.orders()
        finally:
            on("nodoha2", "umount /var/lib/mysql; rmdir /var/lib/mysql; mv /srv/kept /var/lib/mysql")
