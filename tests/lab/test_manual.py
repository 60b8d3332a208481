"""The manual's commands, run on real nodes as a reader would type them.

tests/manual.py has their order, the values to fill in, and the skipped commands. `-rP` shows all output. To follow a
run: tail -f /tmp/pytest-of-root/pytest-current/manual*/typed
"""

import os
import shutil
from pathlib import Path

import pytest

from lab import access
from lab.layout import HUB_NAMESPACE
from lab.patience import scale_timeout
from lab.saves import SECRETS_DIR
from tests import manual
from tests.lab.nodes import DOCROOT, disable_update_checks, everywhere, on, wait_for_healthy_cluster
from tests.lab.states import CLUSTER, Machines

pytestmark = [pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long, pytest.mark.very_long]
BLOCK_TIMEOUT = 1800  # seconds for the commands of one block
# A real control machine reaches both the nodes and the internet. In the lab, these are separate namespaces.
SHELL = f"""
pyinfra() {{ ip netns exec {HUB_NAMESPACE} pyinfra "$@"; }}
webha() {{ ip netns exec {HUB_NAMESPACE} webha "$@"; }}
unzip() {{ python3 -m zipfile -e "$1" "$3"; }}
curl() {{ ip netns exec {HUB_NAMESPACE} curl --fail "$@"; }}
nano() {{ ls "$@"; }}  # the folder's own addresses are the lab's
"""


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> manual.Reader:
    """A reader with a clone of the repository and a folder from `webha init`."""
    new_reader = manual.Reader(
        tmp_path_factory.mktemp("manual"), SHELL, access.build_environment, scale_timeout(BLOCK_TIMEOUT)
    )
    manual.follow_readme(new_reader)
    disable_update_checks(new_reader.folder)
    SECRETS_DIR.mkdir(mode=0o700, exist_ok=True)
    (new_reader.folder / "secrets").symlink_to(SECRETS_DIR)  # the test cluster's secrets
    return new_reader


@pytest.mark.needs("bare")
def test_readme_commands_turn_three_machines_into_a_healthy_cluster(reader: manual.Reader, machines: Machines) -> None:
    reader.types("README.md", "Your machines", reader.folder, only=manual.NEEDS_NODES)
    wait_for_healthy_cluster()
    machines.state = CLUSTER


@pytest.mark.needs("cluster")
def test_commands_in_the_installation_guide_succeed(reader: manual.Reader) -> None:
    manual.follow_install_page(reader)


@pytest.mark.needs("cluster")
def test_troubleshooting_guide_commands_for_a_site_outage_succeed(reader: manual.Reader) -> None:
    reader.types("docs/site-down.md", "The site is down", reader.clone, reader.folder)


@pytest.mark.needs("cluster")
def test_commands_in_the_guide_to_deploying_your_own_site_succeed(reader: manual.Reader) -> None:
    everywhere("htpasswd -bc /etc/apache2/staff ana secret")  # which the page's example of apache_rules names
    manual.follow_sites_page(reader, lambda: on("nodoha", f"mv {DOCROOT}/sites/default/settings.php /root/"))


def test_readme_commands_for_the_single_machine_demo_succeed(tmp_path: Path, machines: Machines) -> None:
    """Runs from another clone, which replaces the lab's nodes with its own and then shuts them down."""
    machines.state = None
    visitor = manual.Reader(tmp_path, "", lambda: os.environ, scale_timeout(BLOCK_TIMEOUT))
    visitor.types("README.md", "Try it on one machine", tmp_path, only="git")
    visitor.types("README.md", "Try it on one machine", visitor.clone, only="script")
    shutil.rmtree(visitor.clone)
