"""Uploads come from the active node's brick while that is current.

``WEBHA_LAB_FOLDER`` works as in test_power_cuts.py.
"""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.lab import nodes
from tests.lab.test_brick_repair import Uploads
from tests.lab.test_power_cuts import FOLDER
from tests.page_views.servers import force_mount
from webha_node.gluster.former_port import PORT_PATH
from webha_node.gluster.verification import COMPLETE_MARKER_PATH

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed")]
MOUNT_CLIENT = f"-f '^/usr/sbin/glusterfs .* {nodes.DOCROOT}$'"
_BLOCK_BRICK = (
    "nft add table inet trial; nft add chain inet trial input '{ type filter hook input priority -10; }'; "
    f"nft add rule inet trial input tcp dport $(cat {PORT_PATH})"
)


class ServedUploads(Uploads):
    def __init__(self) -> None:
        super().__init__()
        self.active = nodes.find_active_node()
        self.passive = next(name for name in reversed(nodes.ADDRESSES) if name != self.active)
        url = f"http://{nodes.VIP}/{self.site.upload_path}/{Path(self.mounted).name}"
        self.curl = f"curl -s -m 60 -H 'Host: {self.site.host}' {url}"  # a slash and the file's name follow

    def is_brick_read(self) -> bool:
        return bool(nodes.on(self.active, f"ls {COMPLETE_MARKER_PATH} 2>/dev/null || :"))

    def wait_for_brick(self) -> float:
        return nodes.wait_until(self.is_brick_read, 240, "Apache reads the brick")


@pytest.fixture
def uploads() -> Iterator[ServedUploads]:
    folder = ServedUploads()
    folder.wait_for_brick()
    yield folder
    nodes.on(folder.active, f"rm -rf {folder.mounted}", check=False)


@pytest.mark.core
def test_upload_is_served_while_the_mount_hangs(uploads: ServedUploads) -> None:
    script = f"pkill -STOP {MOUNT_CLIENT} && {uploads.curl}/a -m 10; pkill -CONT {MOUNT_CLIENT}"
    assert nodes.on(uploads.active, script) == "photo"


@pytest.mark.core
def test_next_request_sees_a_file_that_any_node_has_replaced_denied_or_deleted(uploads: ServedUploads) -> None:
    script = f"""umask 022; cd {uploads.mounted}; get() {{ {uploads.curl}/$round -f || echo refused; }}
    for round in $(seq -f "$(hostname)-%g" 5); do
      echo one > $round; get; echo two > $round; get; echo six > new; mv new $round; get
      echo 'Require all denied' > .htaccess; get; rm .htaccess; get
      echo 'RewriteRule ^ - [F]' > .htaccess; get; rm .htaccess; get
      rm $round; get | grep -cx six || :
    done"""
    for name in nodes.ADDRESSES:
        assert nodes.on(name, script).split() == ["one", "two", "six", "refused", "six", "refused", "six", "0"] * 5, (
            name
        )


def test_rule_that_selects_the_mount_is_reported_and_changes_only_the_validators(uploads: ServedUploads) -> None:
    from_brick = set(nodes.on(uploads.active, f"{uploads.curl}/a -i").splitlines())
    with force_mount(uploads.active, uploads.site.root):
        from_mount = set(nodes.on(uploads.active, f"{uploads.curl}/a -i").splitlines())
        assert "uploads are served slowly, because /etc/apache2/conf-enabled/" in uploads.run("status", "--recheck")
    print(sorted(from_brick ^ from_mount))
    assert {line.partition(":")[0] for line in from_brick ^ from_mount} <= {"Date", "Expires", "ETag", "Last-Modified"}


def test_brick_is_not_read_while_nothing_watches_it(uploads: ServedUploads) -> None:
    script = f"systemctl stop webha-ready; ls {COMPLETE_MARKER_PATH} 2>/dev/null; systemctl start webha-ready"
    assert nodes.on(uploads.active, script) == ""
    uploads.wait_for_brick()


def test_uploads_do_not_wait_for_a_passive_node_that_loses_power(uploads: ServedUploads) -> None:
    poll = f"{uploads.curl}/a#[1-800] --rate 20/s -o /dev/null -w '%{{http_code}} %{{time_total}}\\n'"
    with ThreadPoolExecutor() as pool:
        requests = pool.submit(nodes.on, uploads.active, poll)
        time.sleep(2)
        nodes.lab("cut", uploads.passive)
        try:
            started_at = time.monotonic()
            nodes.on(uploads.active, f"touch {uploads.mounted}/new")
            stall, answers = time.monotonic() - started_at, requests.result().split()
            assert uploads.is_brick_read()
        finally:
            nodes.lab("boot", uploads.passive)
    nodes.wait_for_healthy_cluster(240)
    slowest = max(map(float, answers[1::2]))
    print(f"the slowest upload took {slowest:.3f} s, and a write {stall:.1f} s")
    assert (set(answers[::2]), slowest < stall / 2) == ({"200"}, True)


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(f"{_BLOCK_BRICK} drop", id="silent"),
        pytest.param(f"{_BLOCK_BRICK} reject with tcp reset", id="refuses all nodes"),
        pytest.param(f"{_BLOCK_BRICK} ip saddr WRITER reject with tcp reset", id="refuses the writer"),
        pytest.param("pkill -KILL -x glusterfsd", id="killed"),
    ],
)
def test_brick_that_is_cut_off_is_not_read_until_it_has_healed(uploads: ServedUploads, fault: str) -> None:
    wait = f"for _ in $(seq 400); do [ $({uploads.curl}/a) = other ] && break; sleep 0.1; done"
    script = f"echo other > {uploads.mounted}/a; date +%s.%N; {wait}; date +%s.%N; {uploads.curl}/a"
    nodes.on(uploads.active, fault.replace("WRITER", nodes.ADDRESSES[uploads.passive]))
    try:
        written_at, served_at, body = nodes.on(uploads.passive, script).split()
        assert (body, nodes.on(uploads.active, f"cat {uploads.stored}/a")) == ("other", "photo")
    finally:
        nodes.on(uploads.active, "nft delete table inet trial", check=False)
    seconds = uploads.wait_for_brick()
    print(f"the old file was served for {float(served_at) - float(written_at):.1f} s; healed after {seconds:.0f} s")
    assert nodes.on(uploads.active, f"cat {uploads.stored}/a") == "other"
    nodes.wait_for_healthy_cluster(240)
