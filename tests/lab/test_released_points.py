"""The restore points that earlier releases wrote are restored on bare nodes.

``WEBHA_RELEASED_POINTS`` names a folder with a subfolder for each release. Each has a restic repository in
``restore-points.tar``, its ``backup_password``, and ``content.txt``. That file lists table checksums, uploads and URLs,
each followed by a tab and the expected value.
"""

import json
import os
import re
import shlex
import shutil
from pathlib import Path

import pytest

from lab.layout import SHARE_DIR
from lab.saves import SECRETS_DIR
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab.nodes import DOCROOT, VIP, boot_packaged_nodes, converge, everywhere, lab, wait_for_healthy_cluster
from tests.lab.restorepoints import CONFIRM
from tests.lab.states import Machines
from webha_node.site.layout import LOCAL_RELEASES_DIR

FOLDER = os.environ.get("WEBHA_RELEASED_POINTS")
RELEASES = sorted(path.parent for path in Path(FOLDER).glob("*/restore-points.tar")) if FOLDER else []
SHOP = {"shop": {"app": "php", "server_name": "shop.example.org"}}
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


@pytest.mark.parametrize("release", RELEASES, ids=[path.name for path in RELEASES])
def test_restore_point_of_an_earlier_release_is_restored_on_bare_nodes(release: Path, machines: Machines) -> None:
    content = (release / "content.txt").read_text()
    machines.state = None
    lab("down")
    boot_packaged_nodes(machines.suite)
    shutil.unpack_archive(release / "restore-points.tar", SHARE_DIR / Path(TARGET).name)
    shutil.rmtree(SECRETS_DIR, ignore_errors=True)
    SECRETS_DIR.mkdir(mode=0o700)
    Path(shutil.copy(release / "backup_password", SECRETS_DIR)).chmod(0o600)
    sites = ("--data", f"further_sites={json.dumps(SHOP)}") if "site_shop" in content else ()
    converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, *sites)
    wait_for_healthy_cluster()
    expected = dict(re.findall(r"^(.+\..+)\t(.+)$", content, re.MULTILINE))  # the checksums cover the listed rows
    assert expected
    for name, value in expected.items():
        numbers = re.match(r"the numbers (\d+) to (\d+)", value)
        text = "\n".join(map(str, range(int(numbers[1]), int(numbers[2]) + 1))) if numbers else value
        assert read_values(name) == {text}, name
    # Old points have their code on the volume. An update moves it to the nodes' disks.
    converge("tasks/site.py", *TARGET_OPTIONS, *sites, "--data", "site=main", "--data", "downgrade=True")
    for path in everywhere(f"readlink -f {DOCROOT}/index.php").values():
        assert path.startswith(str(LOCAL_RELEASES_DIR))
    wait_for_healthy_cluster()
