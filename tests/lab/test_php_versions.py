"""A site with a PHP version other than Debian's. The tests build on each other."""

import json
import shlex
from pathlib import Path

import pytest

from tests.lab import nodes
from tests.lab.client import Client
from tests.lab.nodes import DOCROOT, VIP, everywhere, find_active_node, lab, on

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
REPOSITORY, HOST = "/srv/share/second-php", "shop.example.org"
DEFAULT, OTHER = "8.4", "8.2"
VERSION = "PHP_MAJOR_VERSION . '.' . PHP_MINOR_VERSION"
PAGE = f"""<?php
if (is_file(__DIR__ . '/files/needs-new-php') && PHP_VERSION_ID < 80400) {{
    call_missing_function();
}}
echo {VERSION}, extension_loaded('soap') ? ' soap' : '';
"""


class Shop:
    """A further site, and the runs that give it and the first site a PHP version."""

    def __init__(self, source: Path, repository: dict[str, str]) -> None:
        self.site = {"app": "php", "server_name": HOST, "site_source": str(source), "php_workers": 2}
        self.repository = repository

    def list_arguments(self, first: str | None = None, **own: object) -> list[str]:
        data = {**self.repository, "further_sites": json.dumps({"shop": self.site | own})}
        data |= {"php_version": first} if first else {}
        return [word for key, value in data.items() for word in ("--data", f"{key}={value}")]


def read_page() -> str:
    return lab("run", "curl", "-s", "-X", "POST", "--connect-to", f"::{VIP}:", f"http://{HOST}/")


def list_running_versions(site: str) -> set[str]:
    programs = everywhere(f"readlink /proc/$(cat /run/php/webha@{site}.pid)/exe")
    return {program.removeprefix("/usr/sbin/php-fpm") for program in programs.values()}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Shop:
    if pytestconfig.getoption("--suite") != "trixie":
        pytest.skip("the second PHP is Debian 12's own")
    folder = tmp_path_factory.mktemp("php")
    script = Path(__file__).with_name("second_php.sh").read_text()
    fingerprint = on("nodoha", f"sh -c {shlex.quote(script)} sh {REPOSITORY}").split()[-1]
    (folder / "key.asc").write_text(on("nodoha", f"cat {REPOSITORY}/key.asc") + "\n")
    (folder / "shop").mkdir()
    (folder / "shop/index.php").write_text(PAGE)
    (folder / "shop/cron.php").write_text(f"<?php echo 'cron has ', {VERSION}, PHP_EOL;")
    repository = {
        "php_repository": f"file:{REPOSITORY}",
        "php_repository_key": str(folder / "key.asc"),
        "php_repository_fingerprint": fingerprint,
    }
    result = Shop(folder / "shop", repository)
    nodes.converge("deploy.py", *result.list_arguments())
    return result


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"php_version": "8.3"}, "apt has no PHP 8.3"),
        ({"php_version": OTHER, "php_extensions": ["bcmath"]}, "apt has no php8.2-bcmath"),
        ({"php_extensions": ["twig"]}, "apt has no php8.4-twig"),
    ],
)
def test_missing_version_or_extension_is_refused_before_anything_is_installed(
    shop: Shop, settings: dict[str, object], message: str
) -> None:
    assert message in nodes.expect_refusal("tasks/apache.py", *shop.list_arguments(**settings))
    assert set(everywhere("ls /etc/php").values()) == {DEFAULT}
    assert read_page() == DEFAULT


def test_site_whose_page_fails_with_the_other_version_keeps_its_version(shop: Shop) -> None:
    marker = f"{DOCROOT}/.webha-further/shop/.webha-site/files/needs-new-php"
    on("nodoha", f"touch {marker}")
    active = find_active_node()
    output = nodes.expect_refusal("tasks/apache.py", *shop.list_arguments(php_version=OTHER))
    on("nodoha", f"rm {marker}")
    assert f"the site shop stays on PHP {DEFAULT}" in output
    assert "/ fails with status 500 (Uncaught Error: Call to undefined function call_missing_function()" in output
    assert (list_running_versions("shop"), find_active_node()) == ({DEFAULT}, active)


def test_pages_and_cron_of_both_sites_move_to_the_other_version_without_a_failed_request(shop: Shop) -> None:
    arguments = shop.list_arguments(OTHER, php_extensions=["soap"])
    with Client(path="/?uncached") as visitor:
        nodes.converge("deploy.py", *arguments)
    assert visitor.failed == 0
    assert list_running_versions("shop") == list_running_versions("main") == {OTHER}
    assert read_page() == f"{OTHER} soap"
    cron = "systemctl start webha-cron@shop; journalctl --sync; journalctl -o cat -u webha-cron@shop | grep 'cron has'"
    assert on(find_active_node(), cron).endswith(OTHER)
    assert on("nodoha", f"systemctl is-enabled php{OTHER}-fpm || :") == "disabled"
    rerun = nodes.converge("deploy.py", *arguments)
    assert rerun.converged, rerun.changed


def test_without_the_setting_all_code_has_debians_version_whichever_php_is_the_default(shop: Shop) -> None:
    everywhere(f"update-alternatives --set php /usr/bin/php{OTHER}")
    with Client(path="/?uncached") as visitor:
        nodes.converge("deploy.py", *shop.list_arguments())
    assert visitor.failed == 0
    assert list_running_versions("shop") == list_running_versions("main") == {DEFAULT}
    cron = "systemctl start webha-cron@shop; journalctl --sync; journalctl -o cat -u webha-cron@shop | grep 'cron has'"
    assert on(find_active_node(), cron).endswith(DEFAULT)
    nodes.wait_for_healthy_cluster()
