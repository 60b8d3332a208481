"""The fact that collects a node's whole status, with parallel queries and a time limit."""

import time
from collections.abc import Mapping
from dataclasses import replace
from shlex import quote
from typing import Any, ClassVar

from webha.alerts.manifest import WATCH
from webha.apache.facts import SHOW_UNIT
from webha.apache.manifest import CERTIFICATE
from webha.apache.state import handed
from webha.backup.facts import RestorePoints
from webha.cluster import manifest as cluster
from webha.cluster.facts import LOOK_AT_PAGE, Cluster
from webha.firewall.facts import FirewallState
from webha.galera import manifest as galera
from webha.galera.facts import SQL, Galera
from webha.gluster import manifest as gluster
from webha.gluster.facts import Gluster
from webha.gluster.state import mount_unit
from webha.ground import probe
from webha.ground.fact import Together, read_part
from webha.lock.facts import Runs
from webha.machine.facts import UPGRADE, Machine
from webha.secrets.facts import certificates_of, parse_certificates
from webha.site import manifest as site
from webha.site import places, tables
from webha.site.facts import Drupal, Releases
from webha.status.answers import bricks, disks, hardware, heal, page, read, refused
from webha.status.state import LINES, SLOW, Address, Apache, Contents, Copies, Recorded, Seen, System, Watched
from webha.vip import manifest as vip
from webha_node.watch import failovers
from webha_node.watch.looks import FOLDERS, OVERLOAD_MARKER, OVERLOAD_SECONDS, failed_in

SECONDS = 7  # for all queries together; the gluster CLI waits two minutes for a lost peer
LONGER, LONGEST = 15, 60  # time limits of the first and last retry
CUT_OFF = {28, 124, 137}  # exit codes of curl and timeout when time runs out
RECONNECTED = 4  # glusterd reconnects to a lost brick every three seconds (rpc-clnt.c) and reports it as down until then
LANES = 3
_NEXT = "next "  # marks the MAC addresses that answer for the next node's IP address
# Lists the MAC addresses that answer for an IP address that this node does not have. With -b, every request is
# broadcast, so that a second machine with that address receives it too (arping(8)).
ANSWERING = (
    "ip -4 -o address show | grep -qF ' {address}/' && exit 0; dev=$(ip -4 route get {address} | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'); "
    "arping -b -c 2 -w 2 -I \"$dev\" {address} | sed -n 's/^Unicast reply .*\\[\\([0-9A-Fa-f:]*\\)\\].*/\\1/p' | sort -u"
)
NO_PAGE = "000 "  # curl's output if no response arrived in time
PACE = "pace"
_OVERLOAD = f"find {OVERLOAD_MARKER} -newermt '-{OVERLOAD_SECONDS} seconds' -printf 'overloaded\\n' 2>/dev/null"
_VOLUME_QUESTIONS = ("drupal", "releases", "astray", "points")  # these wait for every node's brick
# The project's own units, which keep the cluster running and send alerts.
DAEMONS = (
    *vip.WATCH.units,
    *galera.RECOVERY.units,
    *gluster.DOCROOT_MOUNT.units,
    *cluster.SELF_ISOLATION.units,
    *site.SCRIPTS.units,
    *WATCH.units,
)
# Units that must start at boot, as must the volume's mount. Their own layers check whether they are running.
AT_BOOT = ("mariadb.service", "corosync.service", "pacemaker.service", "glusterd.service")
# Disk usage is not checked for /boot or other mounts: a full backup disk does not stop the site, and a read-only image
# (an ISO, a snap) is always full.
_IMAGES = "squashfs iso9660 erofs udf cramfs"
FULLNESS = f"""\
for d in {" ".join(FOLDERS)} {{brick}}; do
  [ ! -d $d ] || df -P {" ".join(f"-x {kind}" for kind in _IMAGES.split())} $d 2>/dev/null | awk 'NR > 1 {{{{ print $6, $5 }}}}'
done | sort -u"""
# The mount options show "ro" only if an administrator asked for it. Since Linux 6.15, an ext4 file system that an error
# made read-only still shows rw (and emergency_ro), and access(2) succeeds although writes fail. The check therefore
# creates a file in a world-writable directory.
SCRATCH = "/var/tmp"  # # noqa: S108 (mktemp creates the file)
READ_ONLY = """\
for d in / /var {brick}; do [ ! -d $d ] || [ -w $d ] || echo $d; done
f=$(LC_ALL=C mktemp -p {scratch} webha.XXXXXX 2>&1) && rm -f "$f" || case $f in *Read-only*|*Input/output*) echo {scratch};; esac"""


class Status(Together[Seen]):
    """The status of all layers on one node, as a :class:`webha.status.state.Seen`.

    A query that does not finish in time yields None and does not affect the others.

    + vip: the virtual IP address
    + brick: path of the node's Gluster brick
    + root: the document root, where the volume is mounted
    + volume: name of the Gluster volume
    + health_port: port of the health page on the loopback interface
    + database: name of the site's database
    + user: the site's database user
    + https: the site's host name if HTTPS is enabled, otherwise a false value
    + backup: the ``backup_target`` setting; None skips the query for restore points
    + neighbour: IP address of the next node in the inventory, which is checked for address conflicts
    + turn: the node's index in the inventory, which staggers the queries that take glusterd's pool-wide lock
    + only: names of the queries to run, a few at a time; empty runs all of them in parallel
    + seconds: time limit for all queries together

    Example::

        host.get_fact(
            Status,
            vip="10.0.0.250",
            brick="/gluster",
            root="/var/www/html/drupal",
            volume="fs_ha",
            health_port=8081,
            database="drupal",
            user="drupal",
        )
        # NodeStatus(machine=..., galera=..., copies=BrickStatus(bricks={...}, heal=0), ...)
    """

    lasting: ClassVar = False  # a status must always be current

    def command(
        self,
        *,
        vip: str,
        brick: str,
        root: str,
        volume: str,
        health_port: int,
        database: str,
        user: str,
        https: bool = False,
        backup: str | None = None,
        neighbour: str = "",
        turn: int = 0,
        only: tuple[str, ...] = (),
        seconds: int = SECONDS,
    ) -> str:
        """Return the script that runs all status queries in parallel, or just those in ``only``.

        glusterd has one lock for the whole pool, so each node delays the queries that take it by ``turn`` seconds.
        :meth:`again` sets ``only`` and ``seconds`` for a retry.
        """
        volume_command = f"gluster --mode=script volume {{}} {quote(volume)}"
        # The clock is read after all other queries: the more recent the reading, the more accurate the comparison.
        clock = probe.script({"clock": "date +%s.%N"})
        query_timeout = seconds // 2 if only else seconds
        queries = {
            "firewall": FirewallState().command(),
            "galera": Galera().command(),
            "cluster": Cluster().command(),
            "gluster": Gluster().command(brick, root),
            "drupal": Drupal().command(root, database, user),
            "releases": Releases().command(root, vip),
            "unfit": f'echo {database}; {SQL} "{tables.question(database)}"',
            "astray": places.question(root),
            **({"points": RestorePoints().command(root, backup)} if backup else {}),
            "machine": Machine().command(vip),
            "bricks": _patiently(f"{volume_command.format('status')} --xml", turn + (RECONNECTED if only else 0)),
            "heal": _patiently(f"{volume_command.format('heal')} statistics heal-count", turn + 0.5),
            "health": f"{probe.CURL} -s -m {query_timeout - 2} http://127.0.0.1:{health_port}/",
            "page": f"{LOOK_AT_PAGE.format(seconds=query_timeout - 2, url=f'http://{vip}/')} || true",
            "secure": f"{LOOK_AT_PAGE.format(seconds=query_timeout - 2, url=f'https://{vip}/')} || true"
            if https
            else "true",
            "served": f"{probe.CURL} -sk -o /dev/null -m {query_timeout - 2} --resolve {https}:443:127.0.0.1 -w '%{{certs}}' https://{https}/"
            if https
            else "true",
            "certificate": certificates_of(CERTIFICATE),
            "handed": f"{_OVERLOAD}; {SHOW_UNIT}",
            "claimants": f"( {ANSWERING.format(address=vip)} ) & ( {ANSWERING.format(address=neighbour)} ) | sed 's/^/{_NEXT}/'; wait"
            if neighbour
            else ANSWERING.format(address=vip),
            "holds": f"ip -4 -o address show | grep -cF ' {vip}/' || true",
            "disks": FULLNESS.format(brick=quote(brick)),
            "read-only": READ_ONLY.format(brick=quote(brick), scratch=SCRATCH),
            "daemons": f"systemctl show -p Id,ActiveState,UnitFileState -- {' '.join((*DAEMONS, *AT_BOOT))} {quote(mount_unit(root))}",
            "refused": "timeout 5 apache2ctl -t",
            "failed": "systemctl list-units --failed --plain --no-legend --no-pager",
            "runs": Runs().command(last=LINES),
            "failovers": f"[ ! -e {failovers.FILE} ] || cat {failovers.FILE}",
            "upgrade": f"[ ! -e {UPGRADE} ] || echo under way",
        }
        if only:
            return f"{probe.together({name: queries[name] for name in only}, seconds, LANES)}\n{clock}"
        queries[PACE] = 'read now _ < /proc/uptime; echo "$begun $now"'
        return f"{probe.together(queries, seconds)}\n{clock}"

    def again(self, output: list[str], previous_arguments: Mapping[str, Any]) -> Mapping[str, Any] | None:
        """Return the arguments for retrying the queries that timed out, or None if no retry is due.

        A slow node is not a broken one, so the queries are repeated a few at a time, with twice the time limit on each
        retry. On a slow node, failed queries are repeated too, because they may have timed out internally. A brick that
        is reported as down is also queried again, because glusterd reports that while it reconnects.

        A node whose retry brought no new answer is considered hung. A node that is not slow gets only one retry.
        """
        answers = probe.apart(output)
        is_slow = (_pace(answers) or 0) >= SLOW
        missing = tuple(
            name
            for name, answer in answers.items()
            if name != PACE
            and (
                answer.status in CUT_OFF
                or answer.text.startswith(NO_PAGE)
                or (is_slow and not answer.ok)
                or (name == "bricks" and not all((read(bricks, answer) or {}).values()))
            )
        )
        seconds = 2 * previous_arguments["seconds"] if previous_arguments else LONGER
        # On a very slow node, the first retry may be too short for even one query.
        is_hung = missing == previous_arguments.get("only") and (_pace(answers) or 0) < SECONDS
        if not missing or seconds > LONGEST or is_hung or (previous_arguments and not is_slow):
            return None
        return {"only": missing, "seconds": seconds}

    def plan_final_retries(self, outputs: Mapping[str, list[str]]) -> dict[str, Mapping[str, Any]]:
        """Return the arguments, by node, for a last retry of the volume queries that failed on fast nodes.

        These queries can time out while a slow node is busy with its own status.
        """
        answers = {node: probe.apart(output) for node, output in outputs.items()}
        fast = [node for node in answers if (_pace(answers[node]) or 0) < SLOW]
        if len(fast) == len(answers):
            return {}
        return {
            node: {"only": failed, "seconds": LONGEST}
            for node in fast
            if (failed := tuple(name for name in _VOLUME_QUESTIONS if _has_failed(name, answers[node])))
        }

    def answer(self, answers: probe.Answers) -> Seen:
        """Parse each query's output separately and combine the results into the node's status."""
        offset = float(answers["clock"].text) - time.time()
        machine = read_part(Machine(), answers["machine"])
        return Seen(
            machine=None if machine is None else replace(machine, clock_offset=offset),
            system=System(
                disks=read(disks, answers["disks"]),
                read_only=tuple(answers["read-only"].lines) if answers["read-only"].ok else None,
                failed=read(failed_in, answers["failed"]),
                daemons=read(_daemons, answers["daemons"]),
                pace=_pace(answers),
            ),
            firewall=read_part(FirewallState(), answers["firewall"]),
            galera=read_part(Galera(), answers["galera"]),
            cluster=read_part(Cluster(), answers["cluster"]),
            gluster=read_part(Gluster(), answers["gluster"]),
            copies=Copies(read(bricks, answers["bricks"]), read(heal, answers["heal"])),
            apache=Apache(
                health=answers["health"].text.replace("\n", "; ") if answers["health"].ok else None,
                refused=refused(answers["refused"]),
                handed=handed(answers["handed"].text) if answers["handed"].ok else None,
                certificate=parse_certificates(answers["certificate"]),
                served=parse_certificates(answers["served"]),
                is_overloaded="overloaded" in answers["handed"].lines,
            ),
            site=Contents(
                drupal=read_part(Drupal(), answers["drupal"]),
                releases=read_part(Releases(), answers["releases"]),
                unfit=read(lambda text: tables.unfit(*text.split("\n", 1)), answers["unfit"]),
                astray=read(places.astray, answers["astray"]),
            ),
            vip=Address(
                held=answers["holds"].text != "0" if answers["holds"].ok and answers["holds"].text.isdigit() else None,
                page=read(page, answers["page"]),
                secure=read(page, answers["secure"]),
                claimants=read(lambda text: hardware(text, ""), answers["claimants"]),
                neighbour=read(lambda text: hardware(text, _NEXT), answers["claimants"]) or (),
            ),
            points=read_part(RestorePoints(), answers["points"]) if "points" in answers else None,
            recorded=Recorded(
                runs=read_part(Runs(), answers["runs"]),
                failovers=read(failovers.parsed, answers["failovers"]),
                upgrade=bool(answers["upgrade"].lines) if answers["upgrade"].ok else None,
            ),
        )


def _has_failed(query: str, answers: probe.Answers) -> bool:
    """Return True if a query failed, including by a timeout inside the fact that it runs."""
    if query not in answers:
        return False
    if query == "drupal":
        site = read_part(Drupal(), answers[query])
        return site is None or site.code is None
    if query == "releases":
        return read_part(Releases(), answers[query]) is None
    return not answers[query].ok


def _pace(answers: probe.Answers) -> float | None:
    """Return the seconds that the node took to read its uptime while all other queries were running.

    Return None if that query was not run.
    """
    answer = answers.get(PACE)
    if answer is None:
        return None
    words = answer.text.split()
    return float(words[1]) - float(words[0]) if answer.ok and len(words) == 2 else float(SECONDS)  # noqa: PLR2004 (from, to)


def _patiently(command: str, delay_seconds: float) -> str:
    """Wrap a gluster command so that it starts after a delay and retries while glusterd is locked.

    glusterd rejects a command while another node holds its lock. With ``--xml`` the command still exits with 0 in that
    case, so the output is checked as well.
    """
    lock_check = "case $said in *'Another transaction'*|*'Locking failed'*) false;; esac"
    return (
        f"sleep {delay_seconds}; "
        f'for i in 1 2 3 4 5 6 7 8 9 10 11 12; do said=$({command} 2>&1) && {lock_check} && break; [ $i -lt 12 ] || {{ echo "$said"; exit 1; }}; '
        "sleep 0.$(( $$ % 5 + 2 )); done; printf '%s\\n' \"$said\""
    )


def _daemons(text: str) -> dict[str, Watched]:
    """Parse the output of ``systemctl show`` into the state of each unit.

    Only the units in ``OWN_UNITS`` get an active state. Raise ValueError if a unit is missing.
    """
    blocks = [dict(line.split("=", 1) for line in block.splitlines() if "=" in line) for block in text.split("\n\n")]
    units = {
        block["Id"]: Watched(block["ActiveState"] == "active" if block["Id"] in DAEMONS else None, block["UnitFileState"])
        for block in blocks
        if block.keys() >= {"Id", "ActiveState", "UnitFileState"}
    }
    if len(units) != len(DAEMONS) + len(AT_BOOT) + 1:
        raise ValueError("systemd did not say all")
    return units
