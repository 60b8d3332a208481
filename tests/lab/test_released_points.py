"""The restore points that earlier releases wrote are restored on bare nodes.

``WEBHA_RELEASED_POINTS`` names a folder with a subfolder for each release. Each has a restic repository in
``restore-points.tar``, its ``backup_password``, and ``content.txt``. That file lists table checksums, uploads and URLs,
each followed by a tab and the expected value.
"""

import json
import os
import re
import runpy
import shlex
import shutil
from pathlib import Path

import pytest

from lab.layout import SHARE_DIR
from lab.saves import SECRETS_DIR
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    VIP,
    boot_packaged_nodes,
    converge,
    everywhere,
    lab,
    wait_for_healthy_cluster,
)
from tests.lab.restorepoints import CONFIRM
from tests.lab.states import Machines
from tests.lab.test_package_upgrade import run_webha
from webha_node.site.layout import LOCAL_RELEASES_DIR

FOLDER = os.environ.get("WEBHA_RELEASED_POINTS")
RELEASES = sorted(path.parent for path in Path(FOLDER).glob("*/restore-points.tar")) if FOLDER else []
SHOP = {"shop": {"app": "php", "server_name": "shop.example.org"}}
# The releases whose points have the cluster's settings, and those that differ from today's defaults.
PULLED_SETTINGS = {
    "d754c32c": {"further_sites": SHOP},
    "52516109": {"further_sites": SHOP, "failover": "document", "site_title": "Released point"},
}
UPLOADS = "/gluster/sites/default/files"

pytestmark = [
    pytest.mark.any_release,
    pytest.mark.long,
    pytest.mark.very_long,
    pytest.mark.skipif(not RELEASES, reason="WEBHA_RELEASED_POINTS names no folder with restore points"),
]


def read_values(name: str) -> set[str]:
    """Return what the nodes have for an entry of content.txt."""
    if name.startswith("http://"):
        return {lab("run", "curl", "-sf", "--connect-to", f"::{VIP}:", name).strip()}
    if re.match(r"(drupal|site_shop)\.", name):
        return set(everywhere(f"mariadb -NBe 'CHECKSUM TABLE {name}' | cut -f2").values())
    path = shlex.quote(f"{UPLOADS}/{name}")
    return set(everywhere(f"cat {path}" if name.endswith(".txt") else f"sha256sum < {path} | cut -c-64").values())


def prepare_bare_nodes(release: Path, machines: Machines, secrets_dir: Path) -> None:
    """Provide new nodes, the release's repository, and no secret other than its password."""
    machines.state = None
    lab("down")
    boot_packaged_nodes(machines.suite)
    shutil.unpack_archive(release / "restore-points.tar", SHARE_DIR / Path(TARGET).name)
    shutil.rmtree(secrets_dir, ignore_errors=True)
    secrets_dir.mkdir(mode=0o700, parents=True)
    Path(shutil.copy(release / "backup_password", secrets_dir)).chmod(0o600)


def assert_restored(release: Path) -> None:
    wait_for_healthy_cluster()
    content = (release / "content.txt").read_text()
    expected = dict(re.findall(r"^(.+\..+)\t(.+)$", content, re.MULTILINE))  # the checksums cover the listed rows
    assert expected
    for name, value in expected.items():
        numbers = re.match(r"the numbers (\d+) to (\d+)", value)
        text = "\n".join(map(str, range(int(numbers[1]), int(numbers[2]) + 1))) if numbers else value
        assert read_values(name) == {text}, name


@pytest.mark.parametrize("release", RELEASES, ids=[path.name for path in RELEASES])
def test_restore_point_of_an_earlier_release_is_restored_on_bare_nodes(release: Path, machines: Machines) -> None:
    prepare_bare_nodes(release, machines, SECRETS_DIR)
    has_shop = "site_shop" in (release / "content.txt").read_text()
    sites = ("--data", f"further_sites={json.dumps(SHOP)}") if has_shop else ()
    converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, *sites)
    assert_restored(release)
    # Old points have their code on the volume. An update moves it to the nodes' disks.
    converge("tasks/site.py", *TARGET_OPTIONS, *sites, "--data", "site=main", "--data", "downgrade=True")
    for path in everywhere(f"readlink -f {DOCROOT}/index.php").values():
        assert path.startswith(str(LOCAL_RELEASES_DIR))
    wait_for_healthy_cluster()


@pytest.mark.parametrize(
    "release", [path for path in RELEASES if path.name in PULLED_SETTINGS], ids=lambda path: path.name
)
def test_folder_is_rebuilt_from_a_restore_point_of_an_earlier_release(
    release: Path, machines: Machines, tmp_path: Path
) -> None:
    folder = tmp_path / "cluster"
    prepare_bare_nodes(release, machines, folder / "secrets")
    nodes = [f"--node={name}={address}" for name, address in ADDRESSES.items()]
    run_webha(tmp_path, "pull", str(folder), "--backup-target", TARGET, *nodes, "-y")
    settings = runpy.run_path(str(folder / "group_data/all.py"))
    expected = PULLED_SETTINGS[release.name]
    assert {name: settings.get(name) for name in expected} == expected
    run_webha(folder, "restore", "--live", "-y")
    assert_restored(release)
    assert "Done: nothing changed" in run_webha(folder, "deploy", "-y")
