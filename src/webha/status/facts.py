"""Everything that the status wants to know of a node, asked at once and within a time limit."""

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

SECONDS = 7  # for all questions together: gluster's CLI waits two minutes for a peer that is gone
LONGER, LONGEST = 15, 60  # for those that are asked again, the first and the last time
CUT_OFF = {28, 124, 137}  # what curl and timeout end with where there was no time left
RECONNECTED = 4  # glusterd connects to a lost brick every three seconds (rpc-clnt.c), and calls it down till then
LANES = 3
_NEXT = "next "  # before the hardware that answers for the next node's address
# Which hardware answers for an address that is elsewhere. arping(8), -b: every request goes to all, so that a second machine hears it too.
ANSWERING = (
    "ip -4 -o address show | grep -qF ' {address}/' && exit 0; dev=$(ip -4 route get {address} | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'); "
    "arping -b -c 2 -w 2 -I \"$dev\" {address} | sed -n 's/^Unicast reply .*\\[\\([0-9A-Fa-f:]*\\)\\].*/\\1/p' | sort -u"
)
NO_PAGE = "000 "  # curl's words where nothing answered in time
PACE = "pace"
_OVERLOAD = f"find {OVERLOAD_MARKER} -newermt '-{OVERLOAD_SECONDS} seconds' -printf 'overloaded\\n' 2>/dev/null"
_VOLUME_QUESTIONS = ("drupal", "releases", "astray", "points")  # these wait for every node's brick
# What keeps the cluster alive besides the stack's own daemons, and calls somebody.
DAEMONS = (
    *vip.WATCH.units,
    *galera.RECOVERY.units,
    *gluster.DOCROOT_MOUNT.units,
    *cluster.SELF_ISOLATION.units,
    *site.SCRIPTS.units,
    *WATCH.units,
)
# Whether these run their layers say; a boot starts them, and the volume's mount.
AT_BOOT = ("mariadb.service", "corosync.service", "pacemaker.service", "glusterd.service")
# Not /boot, nor what else is mounted: a full backup disk stops nobody, and an image that is only read (an ISO, a snap) is always full.
_IMAGES = "squashfs iso9660 erofs udf cramfs"
FULLNESS = f"""\
for d in {" ".join(FOLDERS)} {{brick}}; do
  [ ! -d $d ] || df -P {" ".join(f"-x {kind}" for kind in _IMAGES.split())} $d 2>/dev/null | awk 'NR > 1 {{{{ print $6, $5 }}}}'
done | sort -u"""
# A mount says "ro" only where a person asked for it: since Linux 6.15 an ext4 that an error made read-only still says rw (and
# emergency_ro), and access(2) allows what a write is refused. So a file is made where anybody may make one.
SCRATCH = "/var/tmp"  # noqa: S108 (mktemp makes the file)
READ_ONLY = """\
for d in / /var {brick}; do [ ! -d $d ] || [ -w $d ] || echo $d; done
f=$(LC_ALL=C mktemp -p {scratch} webha.XXXXXX 2>&1) && rm -f "$f" || case $f in *Read-only*|*Input/output*) echo {scratch};; esac"""


class Status(Together[Seen]):
    """One :class:`webha.status.state.Seen`; a question without an answer in time is None in it, and harms no other."""

    lasting: ClassVar = False  # it is what is true now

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
        """Ask all at once. ``neighbour``: the address of the next node in the row; ``turn``: the node's number in the row; what takes glusterd's lock, one for the whole pool, is asked node after node.

        ``only``: these questions alone, a few at a time and for ``seconds`` in all: :meth:`again`.
        """
        volume_ = f"gluster --mode=script volume {{}} {quote(volume)}"
        # The clock comes when all the others have: the younger its answer, the better it can be compared.
        clock = probe.script({"clock": "date +%s.%N"})
        patience = seconds // 2 if only else seconds
        questions = {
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
            "bricks": _patiently(f"{volume_.format('status')} --xml", turn + (RECONNECTED if only else 0)),
            "heal": _patiently(f"{volume_.format('heal')} statistics heal-count", turn + 0.5),
            "health": f"{probe.CURL} -s -m {patience - 2} http://127.0.0.1:{health_port}/",
            "page": f"{LOOK_AT_PAGE.format(seconds=patience - 2, url=f'http://{vip}/')} || true",
            "secure": f"{LOOK_AT_PAGE.format(seconds=patience - 2, url=f'https://{vip}/')} || true"
            if https
            else "true",
            "served": f"{probe.CURL} -sk -o /dev/null -m {patience - 2} --resolve {https}:443:127.0.0.1 -w '%{{certs}}' https://{https}/"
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
            return f"{probe.together({one: questions[one] for one in only}, seconds, LANES)}\n{clock}"
        questions[PACE] = 'read now _ < /proc/uptime; echo "$begun $now"'
        return f"{probe.together(questions, seconds)}\n{clock}"

    def again(self, output: list[str], asked: Mapping[str, Any]) -> Mapping[str, Any] | None:
        """Slow is not broken: what had no time left among all the others is asked again, a few at a time, and each time for twice as long.

        Where even the time of day took its time, so is what failed: it may have waited for something in vain. And a brick that is down: glusterd
        says so, too, while it connects to a brick again. A node that has said nothing new hangs, and one that is not slow is asked again only once.
        """
        answers = probe.apart(output)
        slow = (_pace(answers) or 0) >= SLOW
        missing = tuple(
            name
            for name, one in answers.items()
            if name != PACE
            and (
                one.status in CUT_OFF
                or one.text.startswith(NO_PAGE)
                or (slow and not one.ok)
                or (name == "bricks" and not all((read(bricks, one) or {}).values()))
            )
        )
        seconds = 2 * asked["seconds"] if asked else LONGER
        # On a very slow node not even one question may fit into the second try.
        hangs = missing == asked.get("only") and (_pace(answers) or 0) < SECONDS
        if not missing or seconds > LONGEST or hangs or (asked and not slow):
            return None
        return {"only": missing, "seconds": seconds}

    def plan_final_retries(self, outputs: Mapping[str, list[str]]) -> dict[str, Mapping[str, Any]]:
        """Repeat the reads of the volume that timed out on fast nodes while a slow node was busy with its own status."""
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
        """Read each answer by itself."""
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


def _has_failed(question: str, answers: probe.Answers) -> bool:
    """Whether a question failed, including a timeout inside the fact that it runs."""
    if question not in answers:
        return False
    if question == "drupal":
        site = read_part(Drupal(), answers[question])
        return site is None or site.code is None
    if question == "releases":
        return read_part(Releases(), answers[question]) is None
    return not answers[question].ok


def _pace(answers: probe.Answers) -> float | None:
    """Return the seconds that the node needed to say what time it is, beside all other questions; None where it was not asked."""
    said = answers.get(PACE)
    if said is None:
        return None
    words = said.text.split()
    return float(words[1]) - float(words[0]) if said.ok and len(words) == 2 else float(SECONDS)  # noqa: PLR2004 (from, to)


def _patiently(command: str, after: float) -> str:
    """Begin after so many seconds, and try again, as often as there is time, what glusterd refuses because another node asks it.

    With ``--xml`` Gluster's command ends with 0 then, too: only its words tell.
    """
    taken = "case $said in *'Another transaction'*|*'Locking failed'*) false;; esac"
    return (
        f"sleep {after}; "
        f'for i in 1 2 3 4 5 6 7 8 9 10 11 12; do said=$({command} 2>&1) && {taken} && break; [ $i -lt 12 ] || {{ echo "$said"; exit 1; }}; '
        "sleep 0.$(( $$ % 5 + 2 )); done; printf '%s\\n' \"$said\""
    )


def _daemons(text: str) -> dict[str, Watched]:
    """Read systemd's blocks, those of ``DAEMONS`` first."""
    blocks = [dict(line.split("=", 1) for line in block.splitlines() if "=" in line) for block in text.split("\n\n")]
    found = {
        one["Id"]: Watched(one["ActiveState"] == "active" if one["Id"] in DAEMONS else None, one["UnitFileState"])
        for one in blocks
        if one.keys() >= {"Id", "ActiveState", "UnitFileState"}
    }
    if len(found) != len(DAEMONS) + len(AT_BOOT) + 1:
        raise ValueError("systemd did not say all")
    return found
