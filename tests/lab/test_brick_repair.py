"""Bricks that differ, or that went back in time, are noticed and repaired, and spoil no backup.

``WEBHA_LAB_FOLDER`` and ``WEBHA_LAB_CHECKOUT`` work as in test_power_cuts.py.
"""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from shlex import quote

import pytest

from tests.faults.cluster_folder import ClusterFolder
from tests.faults.ledger import BRICK
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.test_power_cuts import FOLDER, prepare_passive_node
from webha_node.bricks import schedule
from webha_node.bricks.model import EXCHANGE_DIR_NAME, KEPT_DIR
from webha_node.gluster.counters import read_counters
from webha_node.system.boot import BOOT_ID_FILE

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils]
RECORDS = f"{EXCHANGE_DIR_NAME}/record.*.json"


class Uploads:
    """A folder among the uploads of the cluster's last site, with the files a, b and c."""

    def __init__(self) -> None:
        checkout = Path(os.environ.get("WEBHA_LAB_CHECKOUT", nodes.ROOT))
        self.cluster = ClusterFolder(Path(FOLDER or nodes.ROOT), checkout)
        self.site = self.cluster.sites[-1]
        self.mounted = f"{self.site.uploads}/repair-{time.time_ns()}"
        self.stored = self.mounted.replace(nodes.DOCROOT, BRICK, 1)
        nodes.on("nodoha", f"mkdir -m 755 {self.mounted}")
        self.change("for name in a b c; do echo photo > $name; done")

    def change(self, script: str) -> None:
        nodes.on(nodes.find_active_node(), f"umask 022; cd {self.mounted} && {script}")

    def damage(self, script: str, *names: str) -> None:
        for name in names:
            nodes.on(name, f"cd {self.stored} && {script}")

    def lose_content(self, file: str, *names: str) -> None:
        """Empty a file as a power cut does. With a later date, it would look emptied on purpose."""
        self.damage(f"touch -r {file} /run/time; : > {file}; touch -r /run/time {file}", *names)

    def assert_everywhere(self, expected: str) -> None:
        for folder in (self.stored, self.mounted):
            contents = nodes.everywhere(f"cd {folder} && for name in *; do echo $name:$(cat $name); done | xargs")
            assert contents == dict.fromkeys(nodes.ADDRESSES, expected), folder

    def read_kept(self, node: str, name: str) -> str:
        return nodes.on(node, f"cat {BRICK}/{KEPT_DIR}/*{self.stored.removeprefix(BRICK)}/{name}")

    def run(self, *arguments: str, code: int = 0) -> str:
        command = self.cluster.start(*arguments)
        assert command.finish() == code, command.output[-3000:]
        return " ".join(command.output.split())


@pytest.fixture
def uploads() -> Iterator[Uploads]:
    folder = Uploads()
    yield folder
    nodes.on("nodoha", f"rm -rf {folder.mounted}", check=False)


def test_repair_lets_the_owner_choose_before_a_shorter_copy_wins_and_keeps_the_loser(uploads: Uploads) -> None:
    uploads.lose_content("a", "nodoha", "nodoha2")
    uploads.damage("truncate -s 2 b", "nodoha", "nodoha2")
    uploads.damage("touch -r c /run/time; echo rotte > c; touch -r /run/time c", "nodoha")
    assert "the bricks differ at 2 paths" in uploads.run("status", "--recheck", code=1)
    assert "first run webha repair" in uploads.run("replace", "nodoha", code=3)
    assert "the right copy of 1 path is unclear" in uploads.run("repair", "--contents", code=1)
    assert nodes.on("nodoha3", f"cat {uploads.stored}/b") == "photo"
    assert "have the same names and sizes" in uploads.run("repair", "--prefer", "nodoha")
    uploads.assert_everywhere("a:photo b:ph c:photo")
    assert (uploads.read_kept("nodoha3", "b"), uploads.read_kept("nodoha", "c")) == ("photo", "rotte")


def test_file_that_a_repair_removes_is_no_longer_read_from_any_cache(uploads: Uploads) -> None:
    uploads.assert_everywhere("a:photo b:photo c:photo")
    uploads.damage("rm b", "nodoha", "nodoha2")
    uploads.run("repair", "--prefer", "nodoha")
    assert set(nodes.everywhere(f"cat {uploads.mounted}/b 2>/dev/null || echo gone").values()) == {"gone"}
    assert uploads.read_kept("nodoha3", "b") == "photo"


def test_reverted_node_neither_serves_nor_spreads_its_old_files_and_is_refilled(uploads: Uploads) -> None:
    node = prepare_passive_node()
    active = nodes.find_active_node()
    nodes.lab("snapshot", node.name)
    counter = read_counters(node.root / BRICK.lstrip("/")).get(node.name, 0)
    uploads.change("echo other > a; rm b; echo new > d")
    if counter:  # an earlier release has none
        witness = node.disk.with_name(active) / f"root{BRICK}"
        nodes.wait_until(lambda: read_counters(witness)[node.name] > counter, 60, "a later heartbeat")
    nodes.lab("revert", node.name)
    nodes.lab("boot", node.name)
    nodes.on(node.name, "timeout 120 systemctl is-system-running --wait", check=False)
    assert nodes.on(node.name, f"cat {uploads.mounted}/a {uploads.mounted}/b", check=False) == ""
    assert nodes.on(active, f"cat {uploads.mounted}/b", check=False) == ""
    assert f"the disk of {node.name} has gone back in time" in uploads.run("status", code=1)
    assert "first run webha repair" in uploads.run("deploy", "--step", "gluster", code=3)
    assert "deletes its old files" in uploads.run("repair", "--dry", "--discard")
    uploads.run("repair")
    uploads.assert_everywhere("a:other c:photo d:new")
    assert uploads.read_kept(node.name, "*").split() == ["photo", "photo"]
    nodes.wait_for_healthy_cluster()


def enable_backups(uploads: Uploads) -> tuple[str, ...]:
    """Return the options of the backup commands."""
    options = ("--site", uploads.site.name)
    if not FOLDER:
        nodes.on("nodoha", f"rm -rf {TARGET} {nodes.DOCROOT}/.webha-backup; mkdir {TARGET}")
        nodes.converge("tasks/backups.py", *TARGET_OPTIONS)
        options += TARGET_OPTIONS
    return options


def test_file_is_healed_although_one_brick_had_no_room_for_its_handle(uploads: Uploads) -> None:
    """Immutable folders stand for a disk whose last inode the file itself has taken."""
    node, handle_dirs = prepare_passive_node().name, f"{BRICK}/.glusterfs/??"
    nodes.on(node, f"chattr +i {handle_dirs}")
    try:
        uploads.change("for name in d e f; do echo photo > $name; done")
        list_pending = "gluster volume heal fs_ha > /dev/null; gluster volume heal fs_ha info"
        folder = uploads.mounted.removeprefix(nodes.DOCROOT)
        nodes.wait_until(lambda: folder not in nodes.on(node, list_pending).split(), 90, "the folder is healed", 3)
    finally:
        nodes.on(node, f"chattr -i {handle_dirs}")
    assert nodes.on(node, f"find {uploads.stored} -type f -links 1")
    nodes.wait_for_healthy_cluster(200)
    uploads.assert_everywhere("a:photo b:photo c:photo d:photo e:photo f:photo")


def wait_for_comparison_after_boot() -> None:
    """That comparison would also repair what the following tests damage."""
    count_records = f'grep -l "$(cat {BOOT_ID_FILE}):$(pgrep -ox glusterfsd)" {BRICK}/{RECORDS} | wc -l'
    nodes.wait_until(lambda: "0" not in nodes.everywhere(count_records).values(), 200, "the bricks are compared", 3)


def wait_until_last_stall_is_forgotten() -> None:
    """Two readings in a row with unhealed files count as a stall, even if they belong to different tests."""
    wait_for_comparison_after_boot()
    time.sleep(schedule._STALL_SECONDS)


def test_truncated_copy_on_the_active_brick_is_repaired_without_a_person(uploads: Uploads) -> None:
    wait_for_comparison_after_boot()
    uploads.damage("truncate -s 2 a", nodes.find_active_node())
    record = json.loads(nodes.on("nodoha", f"cat {nodes.DOCROOT}/{RECORDS}"))
    aged = quote(json.dumps(record | {"compared_at": time.time() - 901}))  # saves waiting for a quarter of an hour
    nodes.on("nodoha", f"set -- {nodes.DOCROOT}/{RECORDS}; echo {aged} > ${{1%.*.json}}.aged.json; rm $1")
    nodes.wait_until(
        lambda: set(nodes.everywhere(f"cat {uploads.stored}/a || :").values()) == {"photo"}, 120, "repaired"
    )
    uploads.assert_everywhere("a:photo b:photo c:photo")


def test_text_written_after_a_power_cut_has_interrupted_a_rename_survives_the_boot(uploads: Uploads) -> None:
    prepare_passive_node()
    uploads.change("echo a long draft > d")
    wait_for_comparison_after_boot()
    node = nodes.find_active_node()
    uploads.damage("mv d a", node)
    nodes.lab("cut", node)
    nodes.on(min(set(nodes.ADDRESSES) - {node}), f"echo new > {uploads.mounted}/a")
    nodes.lab("boot", node)
    nodes.wait_after_boot(240)
    wait_for_comparison_after_boot()
    assert nodes.everywhere(f"cat {uploads.stored}/a") == dict.fromkeys(nodes.ADDRESSES, "new")


def test_upload_that_a_network_outage_has_interrupted_is_repaired_without_a_person(uploads: Uploads) -> None:
    node = prepare_passive_node().name
    wait_for_comparison_after_boot()
    uploads.damage(f"find {BRICK}/.glusterfs -samefile b -delete && rm b", node)  # its creation never arrived here
    active, brick_process = nodes.find_active_node(), nodes.on(node, "pgrep -ox glusterfsd")
    nodes.lab("isolate", node)
    try:
        nodes.wait_until(lambda: "Disconnected" in nodes.on(active, "gluster pool list"), 90, "cut off")
    finally:
        nodes.lab("rejoin", node)
    nodes.wait_until(lambda: nodes.on(node, "pgrep -ox glusterfsd || :") not in ("", brick_process), 120, "a new brick")
    wait_for_comparison_after_boot()
    assert nodes.on(node, f"cat {uploads.stored}/b") == "photo"
    nodes.wait_for_healthy_cluster(200)


@pytest.mark.parametrize("is_restarted", [False, True], ids=["running bricks", "restarted bricks"])
def test_folder_is_healed_although_no_brick_had_room_to_note_that_one_lacks_it(
    uploads: Uploads, is_restarted: bool
) -> None:
    node, stored = prepare_passive_node().name, f"{uploads.stored}/new"
    wait_until_last_stall_is_forgotten()
    remove_from_brick = f"find {BRICK}/.glusterfs/?? -lname '*/new' -delete && rmdir {stored}"
    nodes.on(node, f"cd {uploads.mounted} && mkdir new && cd new && {remove_from_brick} && echo photo > d")
    nodes.on(node, f"gluster volume heal fs_ha && sleep 10 && test ! -e {stored}")  # Gluster alone does not create it
    for name in sorted(set(nodes.ADDRESSES) - {node}) if is_restarted else ():  # Gluster then lists only the file's ID
        nodes.on(name, "pkill -x glusterfsd; sleep 2; gluster volume start fs_ha force; sleep 5")
    nodes.wait_for_healthy_cluster(200)
    assert nodes.everywhere(f"cat {stored}/d") == dict.fromkeys(nodes.ADDRESSES, "photo")
    assert "paths were looked up" in str(nodes.everywhere("journalctl -t webha-bricks --since -5min"))


def test_folder_is_healed_although_a_failed_upload_left_a_file_without_a_handle_on_one_brick(uploads: Uploads) -> None:
    """The failure leaves the folder dirty. Gluster then merges its copies, and cannot spread that file."""
    node = prepare_passive_node().name
    others = set(nodes.ADDRESSES) - {node}
    wait_until_last_stall_is_forgotten()
    uploads.damage("chattr +i .", *others)
    try:
        uploads.change("! echo photo > d")
        uploads.damage(f"find {BRICK}/.glusterfs/?? -samefile d -delete", node)
    finally:
        uploads.damage("chattr -i .", *others)
    list_pending = "gluster volume heal fs_ha > /dev/null; sleep 4; gluster volume heal fs_ha info | grep ^/ || true"
    assert uploads.mounted.removeprefix(nodes.DOCROOT) in nodes.on(node, list_pending).split()
    nodes.wait_until(lambda: not nodes.on(node, list_pending), 200, "the folder is healed", 3)
    uploads.assert_everywhere("a:photo b:photo c:photo d:")


def test_link_that_got_its_owner_while_a_brick_was_away_is_healed(uploads: Uploads) -> None:
    node = prepare_passive_node().name
    nodes.on(node, "systemctl stop webha-docroot.timer webha-docroot.service; pkill -x glusterfsd; sleep 2")
    try:
        uploads.change("ln -s a d && chown -h daemon d && ln -s loop loop && chown -h daemon loop")
    finally:
        nodes.on(node, "gluster volume start fs_ha force; systemctl start webha-docroot.timer")
    nodes.wait_for_healthy_cluster(300)
    links = nodes.everywhere(f"cd {uploads.stored} && find d loop -printf '%u:%l '")
    assert links == dict.fromkeys(nodes.ADDRESSES, "daemon:a daemon:loop")


def test_backup_saves_the_only_good_copy_of_an_upload_that_two_bricks_have_empty(uploads: Uploads) -> None:
    options = enable_backups(uploads)
    uploads.lose_content("a", *(set(nodes.ADDRESSES) - {nodes.find_active_node()}))
    assert "unverified" not in uploads.run("backup", *options)
    uploads.change("rm a")
    uploads.run("restore", *options, "--part", "files", "--no-before", "--confirm", "hacloud")
    uploads.assert_everywhere("a:photo b:photo c:photo")


def test_restore_keeps_the_only_good_copy_if_its_node_was_down_during_the_backup(uploads: Uploads) -> None:
    options, node = enable_backups(uploads), prepare_passive_node()
    uploads.run("repair", "--dry")
    nodes.lab("cut", node.name)
    uploads.lose_content("a", *(set(nodes.ADDRESSES) - {node.name}))
    uploads.run("backup", *options)
    nodes.lab("boot", node.name)
    nodes.wait_for_healthy_cluster()
    uploads.run("repair", "--dry")
    path = f"{uploads.mounted.removeprefix(f'{uploads.site.root}/')}/a"
    assert "files were kept" in uploads.run("restore", *options, "--path", path, "--no-before", "--confirm", "hacloud")
    uploads.run("repair")
    uploads.assert_everywhere("a:photo b:photo c:photo")


def remove_from_bricks(uploads: Uploads, entries: str, *names: str) -> None:
    """Remove files and folders together with their handles, so that Gluster has no note of them."""
    handles = f'find {BRICK}/.glusterfs/?? \\( -samefile $path -o -lname "*/${{path##*/}}" \\) -delete'
    uploads.damage(f"for path in $(find {entries}); do {handles}; done; rm -r {entries}", *names)


def test_empty_file_that_a_full_volume_has_left_on_one_brick_is_removed_without_a_choice(uploads: Uploads) -> None:
    uploads.change(": > empty")
    remove_from_bricks(uploads, "empty", "nodoha", "nodoha2")
    uploads.run("repair")
    uploads.assert_everywhere("a:photo b:photo c:photo")


def test_upload_that_only_one_of_two_remaining_bricks_has_is_kept_by_a_repair(uploads: Uploads) -> None:
    uploads.change("mkdir album && echo photo > album/d")
    lost = prepare_passive_node().name
    good, lacking = sorted(set(nodes.ADDRESSES) - {lost})
    nodes.lab("cut", lost)
    try:
        nodes.wait_until(lambda: "Disconnected" in nodes.on(good, "gluster pool list"), 90, "the loss is noticed")
        remove_from_bricks(uploads, "a album", lacking)
        uploads.run("repair", "--prefer", good)
        for name in (good, lacking):
            assert nodes.on(name, f"cat {uploads.stored}/a {uploads.stored}/album/d").split() == ["photo"] * 2
    finally:
        nodes.lab("boot", lost)
    nodes.wait_for_healthy_cluster(300)
    assert nodes.on(lost, f"cat {uploads.stored}/a {uploads.stored}/album/d").split() == ["photo"] * 2
