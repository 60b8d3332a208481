"""A cluster with the sites main, shop (WordPress) and test (staging), in which tests can run PHP as a site.

``WEBHA_LAB_FOLDER`` and ``WEBHA_LAB_CHECKOUT`` work as in test_power_cuts.py. Such a cluster needs these three sites,
and ``backup_target``.
"""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from shlex import quote

import pytest

from tests.faults.cluster_folder import ClusterFolder
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.test_power_cuts import FOLDER
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import get_site_root

CONFIRM = ("--confirm", "hacloud")
HOSTS = {"main": nodes.VIP, "shop": "shop.example.org", "test": "test.example.org"}
DATABASES = {"main": "drupal", "shop": "site_shop", "test": "site_test"}
_FURTHER_SITES = {
    "shop": {"app": "wordpress", "server_name": HOSTS["shop"]},
    "test": {"staging_of": "main", "server_name": HOSTS["test"]},
}
_OPTIONS = (*TARGET_OPTIONS, "--data", f"further_sites={json.dumps(_FURTHER_SITES)}", "--data", "update_checks=False")


class HostedSites:
    """Runs commands and requests. Requests come from a node, which ``client_limits`` exempts."""

    def __init__(self) -> None:
        self.folder = ClusterFolder(Path(FOLDER or nodes.ROOT), Path(os.environ.get("WEBHA_LAB_CHECKOUT", nodes.ROOT)))
        self.options = () if FOLDER else _OPTIONS
        self.original = self.folder.settings["further_sites"]["test"]["staging_of"] if FOLDER else "main"

    def run(self, *arguments: str, code: int | None = 0) -> str:
        command = self.folder.start(*arguments, *self.options)
        assert code in (command.finish(), None), command.output[-3000:]
        return command.output

    def read_secret(self, name: str, site: str) -> str:
        return (self.folder.path / "secrets" / (name if site == "main" else f"{name}_{site}")).read_text().strip()

    def locate_uploads(self, site: str) -> str:
        is_drupal = (self.original if site == "test" else site) == "main"
        return f"{get_site_root(nodes.DOCROOT, site)}/{'sites/default/files' if is_drupal else '.webha-site/uploads'}"

    def build_login(self, site: str) -> str:
        """Return the PHP expression that opens a connection with the site's account."""
        password = self.read_secret("drupal_db_password", site)
        user = (
            nodes.on("nodoha", 'grep -m1 -oP \'"user": "\\K\\w+\' /etc/webha/node.json')
            if site == "main"
            else DATABASES[site]
        )
        return f"new mysqli('localhost', '{user}', '{password}', '{DATABASES[site]}')"


@pytest.fixture(scope="module")
def sites(request: pytest.FixtureRequest) -> Iterator[HostedSites]:
    cluster = HostedSites()
    machines = None if FOLDER else request.getfixturevalue("machines")
    if machines:
        nodes.on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")
        cluster.run("deploy")
        cluster.run("copy", "main", "test", "--no-before")
    yield cluster
    if machines:
        machines.state = None  # a module that accepts any cluster still expects only one site


def build_curl(site: str, path: str = "") -> str:
    login = " -K /etc/webha/sites/test/login.curlrc" if site == "test" else ""
    return f"curl -s -m 200{login} --connect-to ::{nodes.VIP}: {quote(f'http://{HOSTS[site]}/{path}')}"


def read_status(site: str, path: str = "", options: str = "") -> int:
    return int(nodes.on("nodoha", f"{build_curl(site, path)} {options} -o /dev/null -w '%{{http_code}}'", check=False))


@contextmanager
def plant_page(site: str, code: str) -> Iterator[str]:
    """Yield the name of a page that runs ``code``, as a faulty plugin would."""
    node, page = (
        nodes.find_active_node(),
        get_document_root(get_site_root(nodes.DOCROOT, site)) / f"{os.urandom(4).hex()}.php",
    )
    nodes.on(node, f"umask 022; printf %s {quote(f'<?php {code}')} > {page}")
    try:
        yield page.name
    finally:
        nodes.on(node, f"rm -f {page}")


def run_php(site: str, code: str, options: str = "") -> str:
    with plant_page(site, code) as page:
        return nodes.on("nodoha", f"{build_curl(site, page)} {options}")
