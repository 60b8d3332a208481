"""An existing database on a bare machine: the deploy refuses before any change, and the data stays intact.

tests/unit/refusals checks the messages. These tests cover where the data is stored, with real programs and file
systems.
"""

from collections.abc import Iterator

import pytest

from tests.lab.nodes import everywhere, expect_refusal, on

pytestmark = [pytest.mark.needs("bare"), pytest.mark.spoils, pytest.mark.any_release]

# One machine has a shop's database. The tests move it as administrators do when they add a larger disk.
INSTALL_SHOP = """
export DEBIAN_FRONTEND=noninteractive
apt-get -q update && apt-get -q -y install --no-install-recommends mariadb-server
systemctl start mariadb
mariadb -e 'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1), (2), (3)'
systemctl stop mariadb
"""  # noqa: E501
COUNT_ORDERS = "systemctl start mariadb; mariadb -NBe 'SELECT COUNT(*) FROM shop.orders'; systemctl stop mariadb"


@pytest.fixture(scope="module", autouse=True)
def _shop() -> None:
    """An unmanaged, stopped MariaDB on nodoha2."""
    on("nodoha2", INSTALL_SHOP)


@pytest.fixture(autouse=True)
def _unchanged_nodes(_shop: None) -> Iterator[None]:
    """Assert that the test changed no package, file or unit on any node."""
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


class TestForeignDatabase:
    def assert_orders_are_intact(self) -> None:
        assert on("nodoha2", COUNT_ORDERS) == "3", "the shop has lost its orders"

    def test_deploy_refuses_to_overwrite_an_existing_database_on_a_new_node(self) -> None:
        output = expect_refusal("deploy.py")
        assert "nodoha2: has databases of its own (shop) and was never in the cluster" in output
        assert "nothing was changed on any node" in output
        self.assert_orders_are_intact()

    def test_existing_database_is_detected_behind_a_symlinked_data_directory(self) -> None:
        on("nodoha2", "mv /var/lib/mysql /srv/mysql; ln -s /srv/mysql /var/lib/mysql")
        try:
            assert "nodoha2: has databases of its own (shop)" in expect_refusal("tasks/galera.py")
            self.assert_orders_are_intact()
        finally:
            on("nodoha2", "rm /var/lib/mysql; mv /srv/mysql /var/lib/mysql")

    @pytest.mark.parametrize(
        ("file", "is_running"), [("/etc/mysql/my.cnf", False), ("/etc/mysql/conf.d/zz-theirs.cnf", True)]
    )
    def test_existing_database_is_detected_in_a_custom_mariadb_datadir(self, file: str, is_running: bool) -> None:
        real_path = on("nodoha2", f"readlink -m {file}")  # my.cnf is a link of Debian's alternatives
        on(
            "nodoha2",
            (
                f"[ ! -e {real_path} ] || cp -a {real_path} /root/kept; mv /var/lib/mysql /srv/db; "
                f"printf '[mysqld]\\ndatadir = /srv/db\\n' >> {real_path}"
            ),
        )
        if is_running:
            on("nodoha2", "systemctl start mariadb")
        try:
            output = expect_refusal("tasks/galera.py")
            assert "nodoha2: mariadbd keeps its data in /srv/db" in output
            self.assert_orders_are_intact()
        finally:
            on(
                "nodoha2",
                (
                    f"systemctl stop mariadb; mv /srv/db /var/lib/mysql; rm {real_path}; [ ! -e /root/kept ] || "
                    f"mv /root/kept {real_path}"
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
            assert "nodoha2: has databases of its own (shop)" in expect_refusal("tasks/galera.py")
            self.assert_orders_are_intact()
        finally:
            on("nodoha2", "umount /var/lib/mysql; rmdir /var/lib/mysql; mv /srv/kept /var/lib/mysql")
