"""The everyday commands on a filled site."""

import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tests.faults.restore_points import STAGE
from tests.lab.nodes import DOCROOT, everywhere, find_active_node, on
from tests.large.cluster import NO_TIMEOUT, SOURCE, Site, run_webha
from tests.large.meter import Figures, measure
from webha_node.sql.dumping import DUMP_OPTIONS
from webha_node.system.sites import get_site_path, get_site_root

CONFIRM = ("--confirm", "hacloud")
_RESTIC = "set -a; . /etc/webha/backup.env; restic --cache-dir /var/lib/webha/backup/cache"
_TRUNCATE_INTERVAL_SECONDS = 10  # shorter than the dump even on a fast machine


def measure_command(site: Site, *arguments: str) -> Figures:
    with measure(f"{' '.join(arguments)} on {site.name}", site) as figures:
        run_webha(*arguments, "--site", site.name)
    return figures


def clear_client_data(site: Site) -> None:
    site.run_sql("TRUNCATE saving")
    on("nodoha", f"rm -rf {site.uploads}/saving")


def back_up(site: Site) -> Figures:
    """Make a restore point as the timer does, and match its rows against its files."""
    since = int(time.time())
    with measure(f"backup of {site.name}", site) as figures:
        output = run_webha("backup", "--site", site.name)
    point, figures["node"] = re.findall(r"restore point (\w+), made on (\w+)", output)[0]
    assert "different moments" not in output, output
    journals = everywhere(f"journalctl -q -o cat -u 'webha-backup*' --since @{since}")
    figures["pauses_s"] = [float(pause) for pause in re.findall(r"pages waited (\S+) s", "".join(journals.values()))]
    stage = get_site_path(STAGE, get_site_root(DOCROOT, site.name))
    dump = f"{_RESTIC} dump {point} {stage}/database.sql | grep -aE \"^.{{0,50}}'w[0-9]-[0-9-]+'\""
    rows = set(re.findall(r"'(w\d-[\d-]+)'", on(figures["node"], f"export LC_ALL=C; {dump}", timeout=NO_TIMEOUT)))
    listing = on(figures["node"], f"{_RESTIC} ls -l {point} {stage}/volume/.webha-site/uploads/saving")
    sizes = {name: int(size) for size, name in re.findall(r"(\d+) \d{4}-.*/(w[\d-]+)\.txt", listing)}
    expected = {name: 50 * (len(name) + 1) for name in rows}
    assert rows, "the restore point has none of the client's rows"
    assert sizes == expected, f"rows and files differ: {sorted(sizes.items() ^ expected.items())[:10]}"
    return figures | {"matching_uploads": len(rows)}


def back_up_by_hand(site: Site, node: str) -> Figures:
    """Time mariadb-dump and restic on the brick, under the same client. The first run of this reads every file."""
    dump = f"/var/tmp/{site.name}.sql"  # noqa: S108  # on a lab node
    save = f"{_RESTIC} backup -q --host by-hand-{node} {dump} {site.brick_uploads}"
    with measure(f"backup of {site.name} by hand", site) as figures:
        dump_command = f"mariadb-dump {' '.join(DUMP_OPTIONS)} {site.database} > {dump}"
        # restic exits with 3 if the client has deleted a file meanwhile.
        on(node, f"set -e; {dump_command}; {save} || [ $? = 3 ]; rm {dump}", timeout=NO_TIMEOUT)
    return figures


@contextmanager
def keep_truncating(site: Site) -> Iterator[None]:
    ended = threading.Event()

    def truncate() -> None:
        while not ended.wait(_TRUNCATE_INTERVAL_SECONDS):
            site.run_sql("INSERT INTO visits VALUES (); TRUNCATE visits")

    threading.Thread(target=truncate, daemon=True).start()
    try:
        yield
    finally:
        ended.set()


def measure_backups(site: Site) -> Figures:
    """Make five restore points: the first, three in turn with the yardstick, and one while a table is truncated."""
    clear_client_data(site)
    first, again, by_hand = back_up(site), [], []
    for _ in range(3):
        by_hand.append(back_up_by_hand(site, first["node"]))
        again.append(back_up(site))
    with keep_truncating(site):
        truncated = back_up(site)
    return {"first": first, "again": again, "by_hand": by_hand[1:], "truncated": truncated}


def measure_update(site: Site) -> Figures:
    (SOURCE / "robots.txt").write_text(f"# {time.time()}\n")
    return {command: measure_command(site, command) for command in ("update", "rollback")}


def measure_file_restore(site: Site) -> Figures:
    """Restore the uploads after 50 were deleted and 50 overwritten. The client's latest uploads differ too."""
    node, folder = find_active_node(), f"{site.uploads}/flat"
    checksums = f"cd {folder} && sha256sum image-{{0..99}}.jpg"
    expected = on(node, checksums)
    on(node, f"cd {folder} && rm image-{{0..49}}.jpg && shred -x -n 1 image-{{50..99}}.jpg")
    figures = measure_command(site, "restore", "--part", "files", *CONFIRM)
    assert set(everywhere(checksums).values()) == {expected}
    return figures


def measure_full_restore(site: Site) -> Figures:
    expected = site.run_sql("CHECKSUM TABLE archive; DELETE FROM archive LIMIT 100")
    figures = measure_command(site, "restore", "--part", "all", *CONFIRM)
    assert site.run_sql("CHECKSUM TABLE archive") == expected
    return figures


def measure_status_and_deploy() -> Figures:
    """Time the status and an unchanged deploy. Without restore points, the status reports a problem."""
    results: Figures = {"status": [], "deploy": []}
    for command in 3 * list(results):
        with measure(command) as figures:
            run_webha(command, codes=(0, 1) if command == "status" else (0,))
        results[command].append(figures["seconds"])
    return results
