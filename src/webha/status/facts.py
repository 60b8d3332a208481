"""The fact that collects a node's whole status, with parallel queries and a time limit."""

import time
from collections.abc import Mapping
from dataclasses import replace
from shlex import join, quote
from typing import Any, ClassVar

from webha.apache.facts import SHOW_APACHE_UNIT_COMMAND, WebConfiguration
from webha.apache.manifest import SITE_CERTIFICATE_PATH
from webha.apache.state import is_unit_managed_by_pacemaker
from webha.backup.facts import RestorePoints
from webha.cluster.facts import PAGE_CHECK_COMMAND, Cluster
from webha.firewall.facts import FirewallState
from webha.galera.facts import Galera
from webha.gluster.facts import Gluster
from webha.gluster.state import get_mount_unit_name
from webha.ground import probe
from webha.ground.fact import ParallelProbe, parse_nested_fact
from webha.ground.manifest import build_program_command
from webha.layers.table import LAYERS
from webha.lock.facts import LockAndJournal
from webha.machine.facts import UPGRADE_RECORD_FILE, Machine
from webha.secrets.facts import build_read_certificates_command, parse_certificates
from webha.site.facts import SiteInstallation, SiteReleases
from webha.status import site_queries
from webha.status.parsers import (
    parse_apache_config_error,
    parse_brick_status,
    parse_capacity,
    parse_disk_usage,
    parse_heal_count,
    parse_mac_addresses,
    parse_node_problems,
    parse_or_none,
    parse_page_response,
)
from webha.status.state import (
    JOURNAL_LINES,
    SLOW_NODE_SECONDS,
    ApacheStatus,
    BrickStatus,
    NodeRecords,
    NodeStatus,
    SystemStatus,
    UnitStatus,
    VipStatus,
)
from webha_node.acme import report as acme_report
from webha_node.acme.program import LOCAL_BUNDLE_PATH
from webha_node.failover import eviction
from webha_node.gluster import verification
from webha_node.monitor import conditions
from webha_node.monitor.capacity import MONITORED_DIRS
from webha_node.monitor.watch import failovers
from webha_node.monitor.watch.checks import parse_failed_units
from webha_node.site.model import Site
from webha_node.system import hints
from webha_node.system.sites import FIRST_SITE
from webha_node.web.apache import CACHE_BYPASS_COOKIE

STATUS_TIMEOUT_SECONDS = 7  # for all queries together; the gluster CLI waits two minutes for a lost peer
FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS = 15, 60  # time limits of the first and last retry
TIMEOUT_EXIT_CODES = {28, 124, 137}  # exit codes of curl and timeout when time runs out
BRICK_RECONNECT_SECONDS = (
    4  # glusterd reconnects to a lost brick every three seconds (rpc-clnt.c) and reports it as down until then
)
PARALLEL_RETRIES = 3
_NEIGHBOUR_PREFIX = "next "  # marks the MAC addresses that answer for the next node's IP address
# Lists the MAC addresses that answer for an IP address that this node does not have. With -b, every request is
# broadcast, so that a second machine with that address receives it too (arping(8)).
ARPING_SCRIPT = (
    "ip -4 -o address show | grep -qF ' {address}/' && exit 0; dev=$(ip -4 route get {address} | sed -n 's/.* dev "
    "\\([^ ]*\\).*/\\1/p'); arping -b -c 2 -w 2 -I \"$dev\" {address} | sed -n 's/^Unicast reply "
    ".*\\[\\([0-9A-Fa-f:]*\\)\\].*/\\1/p' | sort -u"
)
# Prints this node's part of "gluster volume heal VOLUME statistics heal-count", without waiting for glusterd's lock.
_COUNT_HEALS_SCRIPT = (
    "cd {brick}/.glusterfs/indices/xattrop && "
    "printf 'Brick local\\nNumber of entries: %s\\n' $(ls -U | grep -vc ^xattrop-)"
)
CURL_NO_RESPONSE = "000 "  # curl's output if no response arrived in time
LATENCY_QUERY = "pace"
_NOT_ASKED = probe.Answer("", 1)
_OVERLOAD_COMMAND = site_queries.build_overload_query("", FIRST_SITE)
_VOLUME_QUERIES = ("drupal", "releases", "astray", "points")  # these wait for every node's brick
# The project's own units, which keep the cluster running and send alerts.
OWN_UNITS = tuple(unit for layer in reversed(LAYERS.values()) for unit in layer.daemons)
# Units that must start at boot, as must the volume's mount. Their own layers check whether they are running.
BOOT_UNITS = tuple(unit for layer in LAYERS.values() for unit in layer.boot_units)
# Disk usage is not checked for /boot or other mounts: a full backup disk does not stop the site, and a read-only image
# (an ISO, a snap) is always full.
_IMAGE_FILE_SYSTEMS = "squashfs iso9660 erofs udf cramfs"
DISK_USAGE_SCRIPT = f"""\
for d in {" ".join(MONITORED_DIRS)} {{brick}}; do
  [ ! -d $d ] || df -P {" ".join(f"-x {kind}" for kind in _IMAGE_FILE_SYSTEMS.split())} $d 2>/dev/null | awk 'NR > \
1 {{{{ print $6, $5 }}}}'
done | sort -u"""


class Status(ParallelProbe[NodeStatus]):
    """The status of all layers on one node, as a :class:`webha.status.state.NodeStatus`.

    A query that does not finish in time yields None and does not affect the others.

    + vip: the virtual IP address
    + brick: path of the node's Gluster brick
    + root: the document root, where the volume is mounted
    + volume: name of the Gluster volume
    + health_port: port of the health page on the loopback interface
    + database: name of the site's database
    + user: the site's database user
    + https: the site's host name if HTTPS is enabled, otherwise None
    + backup: the ``backup_target`` setting; None skips the query for restore points
    + neighbour: IP address of the next node in the inventory, which is checked for address conflicts
    + turn: the node's index in the inventory, which staggers the queries that take glusterd's pool-wide lock
    + interface: the interface for ``vip``, if the passive nodes cannot reach that address; otherwise None
    + active_port: port of the health URL, or None if there is none
    + acme: whether the site's certificate comes from webha-acme
    + folders: the writable folders, as for ``SiteFiles``; None skips the searches of the site's files and tables
    + only: names of the queries to run, a few at a time; empty runs all of them in parallel
    + seconds: time limit for all queries together
    + peers: whether to ask the node's programs about a slow or evicted node, and for their own checks
    + max_age: the seconds for which the node's stored results of the slow checks are reused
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
        https: str | None = None,
        backup: str | None = None,
        neighbour: str = "",
        turn: int = 0,
        interface: str | None = None,
        active_port: int | None = None,
        acme: bool = False,
        folders: tuple[tuple[str, str], ...] | None = None,
        only: tuple[str, ...] = (),
        seconds: int = STATUS_TIMEOUT_SECONDS,
        peers: bool = False,
        max_age: int = 0,
    ) -> str:
        """Return the script that runs all status queries in parallel, or just those in ``only``.

        glusterd has one lock for the whole pool, so each node delays the query that takes it according to ``turn``.
        :meth:`plan_retry` sets ``only`` and ``seconds`` for a retry.
        """
        # These come last. A node may be found faulty while the others wait for it, and the clocks are compared later.
        markers = {"slow node": eviction.READ_SUSPECT_COMMAND, "evicted": eviction.READ_MARKER_COMMAND} if peers else {}
        closing_script = probe.build_script({**markers, "clock": "date +%s.%N"})
        query_timeout = probe.compute_query_limit(len(only), seconds, PARALLEL_RETRIES)
        holds_query = f"ip -4 -o address show | grep -cF ' {vip}/'"
        page_check = (f"{holds_query} >/dev/null || exit 0; " if interface else "") + PAGE_CHECK_COMMAND
        queries = {
            "firewall": FirewallState().command(),
            # Only a deploy reads the answers to the skipped queries.
            "galera": probe.skip_queries(Galera().command(), "places"),
            "cluster": probe.skip_queries(Cluster().command(), "shipped"),
            "gluster": probe.skip_queries(Gluster().command(brick, root), "sealed", "brick holds", "brick site"),
            **site_queries.build_site_queries(Site(root, vip, database, user), backup),
            "machine": probe.skip_queries(Machine().command(vip, interface, blank_files=True), "listeners"),
            "bricks": _build_gluster_retry_script(
                f"gluster --mode=script volume status {quote(volume)} --xml",
                turn + BRICK_RECONNECT_SECONDS if only else turn / 2,
            ),
            "heal": _COUNT_HEALS_SCRIPT.format(brick=quote(brick)),
            "health": f"{probe.CURL_WITHOUT_PROXY} -s -m {query_timeout - 2} http://127.0.0.1:{health_port}/",
            "page": f"{page_check.format(seconds=query_timeout - 2, url=f'http://{vip}/')} || true",
            "secure": "true",
            "served": "true",
            "certificate": build_read_certificates_command(SITE_CERTIFICATE_PATH),
            "handed": f"{_OVERLOAD_COMMAND}; {SHOW_APACHE_UNIT_COMMAND}",
            "claimants": ARPING_SCRIPT.format(address=vip),
            "holds": f"{holds_query} || true",
            "disks": DISK_USAGE_SCRIPT.format(brick=quote(brick)),
            "read-only": conditions.build_read_only_script(brick),
            "daemons": join((*conditions.SHOW_UNITS_COMMAND, *OWN_UNITS, *BOOT_UNITS, get_mount_unit_name(root))),
            "refused": "timeout 5 apache2ctl -t",
            "failed": "systemctl list-units --failed --plain --no-legend --no-pager",
            "runs": LockAndJournal().command(last=JOURNAL_LINES),
            "failovers": f"[ ! -e {failovers.HISTORY_PATH} ] || cat {failovers.HISTORY_PATH}",
            "upgrade": f"[ ! -e {UPGRADE_RECORD_FILE} ] || echo under way",
        }
        if https:
            queries["secure"] = f"{page_check.format(seconds=query_timeout - 2, url=f'https://{vip}/')} || true"
            queries["served"] = (
                f"{probe.CURL_WITHOUT_PROXY} -sk -o /dev/null -m {query_timeout - 2} --resolve {https}:443:127.0.0.1 "
                f"-b {CACHE_BYPASS_COOKIE} -w '%{{certs}}' https://{https}/"
            )
        if neighbour:
            neighbour_query = f"( {ARPING_SCRIPT.format(address=neighbour)} ) | sed 's/^/{_NEIGHBOUR_PREFIX}/'"
            queries["claimants"] = f"( {queries['claimants']} ) & {neighbour_query}; wait"
        if folders is not None:
            queries["web tier"] = WebConfiguration().command()
            queries |= site_queries.build_search_queries(Site(root, vip, database, user), brick, folders, max_age)
        if peers:
            queries["lacking"] = f"cat {verification.HEAL_REPORT_PATH} 2>/dev/null || :"
            # The node's programs may be missing or damaged.
            queries["capacity"] = f"{build_program_command('capacity')} || :"
            queries["checks"] = f"{hints.build_style_assignment()} {build_program_command('checks')} || :"
            page_query = site_queries.build_front_page_query(Site(root, vip, database, user))
            queries["front page"] = f"({page_query}) || :"
        if active_port:
            queries["health url"] = (
                f"{probe.CURL_WITHOUT_PROXY} -s -o /dev/null -m {query_timeout - 2} -w '%{{http_code}} ' "
                f"http://127.0.0.1:{active_port}/ || true"
            )
            queries["public link"] = build_program_command("public-link")
        if acme:
            queries["acme"] = f"cat {acme_report.REPORT_PATH} 2>/dev/null || true"
            queries["certificate"] = (
                f"if [ -e {LOCAL_BUNDLE_PATH} ]; then {build_read_certificates_command(str(LOCAL_BUNDLE_PATH))}; "
                f"else {queries['certificate']}; fi"
            )
        if only:
            retried = {name: queries[name] for name in only}
            return f"{probe.build_parallel_script(retried, seconds, PARALLEL_RETRIES)}\n{closing_script}"
        queries[LATENCY_QUERY] = 'read now _ < /proc/uptime; echo "$begun $now"'
        return f"{probe.build_parallel_script(queries, seconds)}\n{closing_script}"

    def plan_retry(self, output: list[str], previous_arguments: Mapping[str, Any]) -> Mapping[str, Any] | None:
        """Return the arguments for retrying the queries that timed out, or None if no retry is due.

        A slow node is not a broken one, so the queries are repeated a few at a time, with twice the time limit on each
        retry. On a slow node, failed queries are repeated too, because they may have timed out internally. A brick that
        is reported as down is also queried again, because glusterd reports that while it reconnects.

        A node whose retry brought no new answer is considered hung. A node that is not slow gets only one retry.
        """
        answers = probe.split_output(output)
        is_slow = (_parse_latency(answers) or 0) >= SLOW_NODE_SECONDS
        missing = tuple(
            name
            for name, answer in answers.items()
            if name != LATENCY_QUERY
            and (
                answer.status in TIMEOUT_EXIT_CODES
                or answer.text.startswith(CURL_NO_RESPONSE)
                or (is_slow and not answer.ok)
                or (name == "bricks" and not all((parse_or_none(parse_brick_status, answer) or {}).values()))
            )
        )
        seconds = 2 * previous_arguments["seconds"] if previous_arguments else FIRST_RETRY_SECONDS
        # On a very slow node, the first retry may be too short for even one query.
        is_hung = missing == previous_arguments.get("only") and (_parse_latency(answers) or 0) < STATUS_TIMEOUT_SECONDS
        if _read_faulty_node(answers, "slow node").name:  # a retry would wait for that node again
            return None
        if not missing or seconds > LAST_RETRY_SECONDS or is_hung or (previous_arguments and not is_slow):
            return None
        return {"only": missing, "seconds": seconds}

    def find_nodes_to_skip(self, output: list[str]) -> set[str]:
        """Return the node that this one has found to be slow, or has evicted. Its status could take minutes."""
        answers = probe.split_output(output)
        return {_read_faulty_node(answers, query).name for query in ("slow node", "evicted")} - {""}

    def plan_final_retries(self, outputs: Mapping[str, list[str]]) -> dict[str, Mapping[str, Any]]:
        """Return the arguments, by node, for a last retry of the volume queries that failed on fast nodes.

        These queries can time out while a slow node is busy with its own status.
        """
        answers = {node: probe.split_output(output) for node, output in outputs.items()}
        fast = [node for node in answers if (_parse_latency(answers[node]) or 0) < SLOW_NODE_SECONDS]
        if len(fast) == len(answers):
            return {}
        return {
            node: {"only": failed, "seconds": LAST_RETRY_SECONDS}
            for node in fast
            if (failed := tuple(name for name in _VOLUME_QUERIES if _has_query_failed(name, answers[node])))
        }

    def answer(self, answers: probe.Answers) -> NodeStatus:
        """Parse each query's output separately and combine the results into the node's status."""
        offset = float(answers["clock"].text) - time.time()
        machine = parse_nested_fact(Machine(), answers["machine"])
        web_tier = parse_nested_fact(WebConfiguration(), answers.get("web tier", _NOT_ASKED))
        suspect, evicted = _read_faulty_node(answers, "slow node"), _read_faulty_node(answers, "evicted")
        return NodeStatus(
            machine=None if machine is None else replace(machine, clock_offset=offset),
            system=SystemStatus(
                disks=parse_or_none(parse_disk_usage, answers["disks"]),
                read_only=tuple(answers["read-only"].lines) if answers["read-only"].ok else None,
                failed=parse_or_none(parse_failed_units, answers["failed"]),
                daemons=parse_or_none(_parse_unit_states, answers["daemons"]),
                pace=_parse_latency(answers),
                capacity=parse_or_none(parse_capacity, answers.get("capacity", _NOT_ASKED)),
            ),
            firewall=parse_nested_fact(FirewallState(), answers["firewall"]),
            galera=parse_nested_fact(Galera(), answers["galera"]),
            cluster=parse_nested_fact(Cluster(), answers["cluster"]),
            gluster=parse_nested_fact(Gluster(), answers["gluster"]),
            copies=BrickStatus(
                parse_or_none(parse_brick_status, answers["bricks"]),
                parse_or_none(parse_heal_count, answers["heal"]),
                verification.parse_heartbeat("", 0, answers.get("lacking", _NOT_ASKED).text).pending,
            ),
            apache=ApacheStatus(
                health=answers["health"].text.replace("\n", "; ") if answers["health"].ok else None,
                refused=parse_apache_config_error(answers["refused"]),
                handed=is_unit_managed_by_pacemaker(answers["handed"].text) if answers["handed"].ok else None,
                certificate=parse_certificates(answers["certificate"]),
                served=parse_certificates(answers["served"]),
                is_overloaded="overloaded" in answers["handed"].lines,
                acme=acme_report.parse_report(answers["acme"].text, time.time() + offset)
                if "acme" in answers
                else None,
                running_php=web_tier.running_php if web_tier else {},
            ),
            site=site_queries.parse_site_status(answers),
            vip=VipStatus(
                held=answers["holds"].text != "0" if answers["holds"].ok and answers["holds"].text.isdigit() else None,
                page=parse_or_none(parse_page_response, answers["page"]),
                secure=parse_or_none(parse_page_response, answers["secure"]),
                page_failure=answers.get("front page", _NOT_ASKED).text.strip(),
                claimants=parse_or_none(lambda text: parse_mac_addresses(text, ""), answers["claimants"]),
                neighbour=parse_or_none(lambda text: parse_mac_addresses(text, _NEIGHBOUR_PREFIX), answers["claimants"])
                or (),
                health_url=parse_or_none(int, answers["health url"]) if "health url" in answers else None,
                link_problem=_describe_link_problem(answers),
            ),
            points=parse_nested_fact(RestorePoints(), answers["points"]) if "points" in answers else None,
            problems=parse_or_none(parse_node_problems, answers["checks"]) if "checks" in answers else (),
            recorded=NodeRecords(
                runs=parse_nested_fact(LockAndJournal(), answers["runs"]),
                failovers=parse_or_none(failovers.parse_failovers, answers["failovers"]),
                upgrade=bool(answers["upgrade"].lines) if answers["upgrade"].ok else None,
                slow_node=suspect.name,
                evicted_node=evicted.name,
                fault=evicted.fault if evicted.name else suspect.fault,
                obstacle=suspect.obstacle,
            ),
        )


def _read_faulty_node(answers: probe.Answers, query: str) -> eviction.FaultyNode:
    return eviction.parse_faulty_node(answers[query].text if query in answers and answers[query].ok else "")


def _describe_link_problem(answers: probe.Answers) -> str | None:
    if "public link" not in answers:
        return ""
    answer = answers["public link"]
    return answer.text.strip() if answer.ok else None


def _has_query_failed(query: str, answers: probe.Answers) -> bool:
    """Return True if a query failed, including by a timeout inside the fact that it runs."""
    if query not in answers:
        return False
    if query == "drupal":
        site = parse_nested_fact(SiteInstallation(), answers[query])
        return site is None or site.code is None
    if query == "releases":
        return parse_nested_fact(SiteReleases(), answers[query]) is None
    return not answers[query].ok


def _parse_latency(answers: probe.Answers) -> float | None:
    """Return the seconds that the node took to read its uptime while all other queries were running.

    Return None if that query was not run.
    """
    answer = answers.get(LATENCY_QUERY)
    if answer is None:
        return None
    words = answer.text.split()
    return float(words[1]) - float(words[0]) if answer.ok and len(words) == 2 else float(STATUS_TIMEOUT_SECONDS)  # noqa: PLR2004 (from, to)


def _build_gluster_retry_script(command: str, delay_seconds: float) -> str:
    """Wrap a gluster command so that it starts after a delay and retries while glusterd is locked.

    glusterd rejects a command while another node holds its lock. With ``--xml`` the command still exits with 0 in that
    case, so the output is checked as well.
    """
    lock_check = "case $said in *'Another transaction'*|*'Locking failed'*) false;; esac"
    return (
        f"sleep {delay_seconds}; "
        f"for i in 1 2 3 4 5 6 7 8 9 10 11 12; do said=$({command} 2>&1) && {lock_check} && break; [ $i -lt 12 ] || "
        f'{{ echo "$said"; exit 1; }}; '
        "sleep 0.$(( $$ % 5 + 2 )); done; printf '%s\\n' \"$said\""
    )


def _parse_unit_states(text: str) -> dict[str, UnitStatus]:
    """Parse the output of ``systemctl show`` into the state of each unit.

    Only the units in ``OWN_UNITS`` get an active state. Raise ValueError if a unit is missing.
    """
    units = {
        unit: UnitStatus(state == "active" if unit in OWN_UNITS else None, boot)
        for unit, (state, boot) in conditions.parse_unit_states(text).items()
    }
    if len(units) != len(OWN_UNITS) + len(BOOT_UNITS) + 1:
        raise ValueError("'systemctl show' did not report the state of every unit that was queried")
    return units
