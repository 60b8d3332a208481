"""Cut the power under writes and during commands, and check that nothing acknowledged is lost."""

import argparse
import contextlib
import random
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from lab import disk, lifecycle, power, visitor
from lab.layout import NODES, LabError
from lab.patience import scale_timeout
from tests.faults.cluster_folder import COMMAND_LOG, ClusterFolder, Command, HostedSite, add_folder_arguments
from tests.faults.comparison import run_benchmark
from tests.faults.ledger import Damage, Ledger, build_content, compare_whole_bricks, describe_damage
from tests.faults.node_commands import BY_NAME
from tests.faults.report import describe_machine, print_result
from tests.faults.site import Site
from tests.lab import nodes
from webha_node.site.webroot import get_document_root
from webha_node.web.apache import CACHE_BYPASS_COOKIE

TARGETS = ("active", "passive", "two", "all")
WRITES = "writes"
# For each command: the operation that begins its real work, and the seconds after it within which the cut falls.
_CUT_WINDOWS = {
    "deploy": (r"Apache: (each site's PHP-FPM and mail|PHP settings)", 4.0),
    "update": (r"release unpacked", 12.0),
    "import": (r"import uploads", 3.0),
    "backup": (r"new restore point", 6.0),
    "restore": (r"data from the repository", 8.0),
}
ACTIVITIES = (WRITES, *_CUT_WINDOWS)
RATE = 10.0  # requests per second and site
RECOVERY_TIMEOUT = 240
_SETTLE_TIMEOUT = 60  # the nodes compare their bricks after a boot
_COMMAND_EXIT_TIMEOUT = 30  # after the nodes are back
_FIXTURE_FILES = 50


@dataclass(frozen=True)
class Cut:
    """One planned cut. ``moment`` is its position in the activity, from 0 to 1."""

    number: int
    during: str
    target: str
    moment: float
    node_order: tuple[str, ...]

    def select_nodes(self, active: str) -> tuple[str, ...]:
        passive = tuple(name for name in self.node_order if name != active)
        choices = {"active": (active,), "passive": passive[:1], "two": self.node_order[:2], "all": self.node_order}
        return choices[self.target]


@dataclass
class Outcome:
    """What happened in one cut."""

    cut: Cut
    lost_markers: dict[str, bool] = field(default_factory=dict)
    writes: int = 0
    seconds: dict[str, int] = field(default_factory=dict)  # from the trial's start to the end of each phase
    notes: list[str] = field(default_factory=list)
    findings: list[str] = field(default_factory=list)
    is_recovered: bool = False

    @property
    def verdict(self) -> str:
        if self.findings:
            return "FAILED"
        return "ok" if self.writes and all(self.lost_markers.values()) else "not counted"

    def __str__(self) -> str:
        return "; ".join(
            [
                f"cut {self.cut.number}: {self.verdict}",
                f"{self.cut.target} ({', '.join(self.lost_markers)}) during {self.cut.during}",
                f"markers lost: {sum(self.lost_markers.values())}",
                f"{self.writes} writes",
                ", ".join(f"{phase} at {seconds} s" for phase, seconds in self.seconds.items()),
                *self.notes,
                *self.findings,
            ]
        )


def plan_cuts(
    seed: int, count: int, activities: Sequence[str] = ACTIVITIES, targets: Sequence[str] = TARGETS
) -> list[Cut]:
    """Alternate between plain writes and commands. Each activity meets every target before it meets one again."""
    generator = random.Random(seed)  # noqa: S311 -- reproducible on purpose
    commands = [activity for activity in activities if activity != WRITES]
    generator.shuffle(commands)
    cycle = [name for command in commands for name in (WRITES, command) if name in activities] or [WRITES]
    target_order = generator.sample(targets, len(targets))
    turns = {activity: position for position, activity in enumerate((WRITES, *commands))}
    cuts = []
    for index in range(count):
        activity = cycle[index % len(cycle)]
        turns[activity] += 1
        target = target_order[turns[activity] % len(targets)]
        node_order = tuple(generator.sample(list(BY_NAME), len(BY_NAME)))
        cuts.append(Cut(index + 1, activity, target, generator.random(), node_order))
    return cuts


def request_page(host: str, path: str) -> str:
    """Return the HTTP status of an uncached request to the virtual IP."""
    options = ("-s", "-m", "20", "--connect-timeout", "1", "-o", "/dev/null", "-w", "%{http_code}")
    headers = ("-b", CACHE_BYPASS_COOKIE, "-H", f"Host: {host}")
    return nodes.lab("run", "curl", *options, *headers, f"http://{nodes.VIP}{path}", check=False)


def find_missing_rows(probe: Site) -> set[Damage]:
    query = f"SET SESSION wsrep_sync_wait=1; SELECT number FROM webha_faults.{probe.table}"
    return {
        Damage(f"database of {name}", "missing", f"{probe.table}/{number}")
        for name, rows in nodes.everywhere(f"mariadb -NBe '{query}'").items()
        for number in probe.acknowledged - set(map(int, rows.split()))
    }


def wait_for_recovery(*, needs_page: bool = True) -> None:
    """Wait until all nodes are back and no heal is pending. An interrupted command may keep its site closed."""
    deadline = time.monotonic() + scale_timeout(RECOVERY_TIMEOUT)
    while problem := nodes.find_health_problem(needs_page=needs_page) or nodes.find_gluster_problem():
        if time.monotonic() > deadline:
            raise LabError(f"the cluster did not recover: {' '.join(problem.split())}")
        time.sleep(0.5)


class CutSeries:
    """A cluster under test, with everything that its clients and its administrator have been told."""

    def __init__(self, cluster: ClusterFolder, work_dir: Path) -> None:
        self._cluster, self._work_dir = cluster, work_dir
        self._prefix = f"power-cuts-{int(time.time())}"
        self._probes = {site: site.create_probe(self._prefix, RATE) for site in cluster.sites}
        self._restored_site = cluster.sites[-1]
        self._backed_up = Ledger(f"{self._restored_site.uploads}/{self._prefix}-backup")
        self._reported = compare_whole_bricks() & compare_whole_bricks()  # twice, to leave out files in use
        for finding in describe_damage(self._reported):
            print(f"before the first cut, and ignored from now on: {finding}", flush=True)

    def prepare_restores(self) -> None:
        """Write files that every later restore point must contain, and create the first such point."""
        folder = self._backed_up.folder
        write_files = f"for n in $(seq {_FIXTURE_FILES}); do echo $n > $n; done"
        nodes.on("nodoha", f"mkdir {folder} && cd {folder} && {write_files} && chown -R --reference=.. .")
        for number in range(1, _FIXTURE_FILES + 1):
            self._backed_up.expect(str(number), f"{number}\n")
        self._cluster.run("backup", "--site", self._restored_site.name)

    def clear(self) -> None:
        for probe in self._probes.values():
            probe.clear()
        nodes.on("nodoha", f"rm -rf {self._backed_up.folder}")

    def run_cut(self, cut: Cut) -> Outcome:
        outcome, started_at = Outcome(cut), time.monotonic()
        site = self._cluster.sites[cut.number // 2 % len(self._cluster.sites)]
        try:
            with self._prepare_activity(cut, site) as arguments:
                for phase in self._cut_and_recover(outcome, arguments):
                    outcome.seconds[phase] = round(time.monotonic() - started_at)
            outcome.findings += self._judge()
            outcome.is_recovered = True
        except (LabError, AssertionError, subprocess.SubprocessError) as error:
            outcome.findings.append(" ".join(str(error).split()))
        outcome.seconds["judged"] = round(time.monotonic() - started_at)
        return outcome

    @contextlib.contextmanager
    def _prepare_activity(self, cut: Cut, site: HostedSite) -> Iterator[tuple[str, ...]]:
        """Give the command something to do, and yield its arguments. Afterwards, expect its result."""
        if cut.during == "deploy":
            with self._change_php_setting():
                yield ("deploy",)
        elif cut.during == "update":
            with site.change_source() as path:
                yield ("update", "--site", site.name)
                read, expected = f"cat {get_document_root(site.root)}/{path.name} || :", {path.read_text().strip()}
                nodes.wait_until(lambda: set(nodes.everywhere(read).values()) == expected, 60, "the new code is served")
        elif cut.during == "import":
            names = [f"import-{cut.number}/{number}" for number in range(_FIXTURE_FILES)]
            archive = self._work_dir / f"uploads-{cut.number}.tar"
            site.write_archive(archive, {f"{self._prefix}/{name}": build_content(name, 1) for name in names})
            yield ("import", "--site", site.name, "--files", str(archive))
            for name in names:
                self._probes[site].ledger.record("create", name, is_acknowledged=True)
        elif cut.during == "restore":
            site, cluster_name = self._restored_site, self._cluster.settings.get("cluster_name", "hacloud")
            nodes.on("nodoha", f"cd {self._backed_up.folder} && rm -f 1* 2* && echo changed | tee 3* 4*")
            yield ("restore", "--site", site.name, "--part", "all", "--no-before", "--confirm", cluster_name)
            probe = self._probes[site]
            probe.ledger = Ledger(probe.ledger.folder)  # the restore has rightly undone this site's newer files
        else:
            yield ("backup", "--site", self._restored_site.name) if cut.during == "backup" else ()

    @contextlib.contextmanager
    def _change_php_setting(self) -> Iterator[None]:
        """Change a setting in the folder, where it stays, and expect it on all nodes after the block."""
        path, comment = self._cluster.path / "group_data/all.py", "  # set by script/bench power-cuts"
        value = 10_000 + int(time.time()) % 80_000
        settings = {**self._cluster.settings.get("php_settings", {}), "max_input_vars": value}
        lines = [line for line in path.read_text().splitlines() if not line.endswith(comment)]
        path.write_text("\n".join([*lines, f"php_settings = {settings!r}{comment}", ""]))
        yield
        found = nodes.everywhere(f"grep -rls 'max_input_vars.*{value}' /etc/php /etc/webha || :")
        assert all(found.values()), f"the deployed PHP setting is missing on a node: {found}"

    def _cut_and_recover(self, outcome: Outcome, arguments: tuple[str, ...]) -> Iterator[str]:
        """Run the trial, and yield the name of each phase when it ends."""
        cut = outcome.cut
        targets = [BY_NAME[name] for name in cut.select_nodes(nodes.find_active_node())]
        disk.sync_disks(*NODES)
        with contextlib.ExitStack() as cleanup:
            command = self._cluster.start(*arguments) if arguments else None
            if command:
                cleanup.callback(command.finish, 0)
            with contextlib.ExitStack() as clients:
                for probe in self._probes.values():
                    clients.enter_context(probe.client())
                if command:
                    outcome.notes.append(_wait_for_moment(cut, command))
                else:
                    time.sleep(3 + 3 * cut.moment)
                outcome.lost_markers = power.cut_power(*targets)
                yield "cut"
                lifecycle.run_for_each_node(lifecycle.boot_node, targets)
            outcome.writes = sum(len(probe.latest) for probe in self._probes.values())
            wait_for_recovery(needs_page=cut.during not in ("update", "restore"))
            yield "recovered"
            if command and (code := command.finish(_COMMAND_EXIT_TIMEOUT)):
                outcome.notes.append(
                    f"exit code {code}" if code > 0 else "the command was still waiting, and was killed"
                )
                self._cluster.run(*arguments, "--data", "takeover=True")
                yield "repeated"

    def _judge(self) -> list[str]:
        """Return the damage that is new since the previous cut. Files in use may differ for a moment."""
        nodes.wait_until(self._are_sites_served, 60, "all sites are served")
        deadline = time.monotonic() + scale_timeout(_SETTLE_TIMEOUT)
        damage = self._find_damage() - self._reported
        while damage and time.monotonic() < deadline:
            time.sleep(1)
            wait_for_recovery()
            damage &= self._find_damage()
        self._reported |= damage
        return describe_damage(damage)

    def _are_sites_served(self) -> bool:
        return all(request_page(site.host, "/") in ("200", "301") for site in self._probes)

    def _find_damage(self) -> set[Damage]:
        damage = compare_whole_bricks() | self._backed_up.check_bricks()
        for probe in self._probes.values():
            damage |= probe.ledger.check_bricks() | find_missing_rows(probe)
        return damage


def _wait_for_moment(cut: Cut, command: Command) -> str:
    """Wait for the cut's moment in the command, and return a description of that moment."""
    operation, window = _CUT_WINDOWS[cut.during]
    command.wait_for_output(rf"Starting operation: .*{operation}", scale_timeout(600))
    with contextlib.suppress(subprocess.TimeoutExpired):
        if code := command.process.wait(window * cut.moment):
            raise LabError(f"webha {cut.during} exited with {code} before the cut: see {COMMAND_LOG}")
        return "just after the command"
    started = re.findall(r"Starting operation: (?:.*\| )?(.*\S)", command.output)
    return f"in {started[-1]!r}" if started else "before the first operation"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/bench power-cuts", description=__doc__)
    add_folder_arguments(parser)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=10, help="the number of cuts in the plan")
    parser.add_argument("--first", type=int, default=1, help="continue the plan at this cut")
    parser.add_argument("--file-system", choices=disk.FILE_SYSTEMS, help="default: what the nodes have, or ext4")
    parser.add_argument("--during", nargs="+", choices=ACTIVITIES, default=ACTIVITIES)
    parser.add_argument("--targets", nargs="+", choices=TARGETS, default=TARGETS)
    parser.add_argument("--minutes", type=float, default=float("inf"), help="start no cut after this time")
    arguments = parser.parse_args()
    if not 1 <= arguments.first <= arguments.count:
        parser.error("--first must be between 1 and --count")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    deadline = time.monotonic() + 60 * arguments.minutes
    cuts = plan_cuts(arguments.seed, arguments.count, arguments.during, arguments.targets)[arguments.first - 1 :]
    cluster, outcomes = ClusterFolder(arguments.folder, arguments.checkout), []
    nodes.use_own_disks(arguments.file_system)
    visitor.connect_guest()
    try:
        with tempfile.TemporaryDirectory() as work_dir:
            series = CutSeries(cluster, Path(work_dir))
            if any(cut.during == "restore" for cut in cuts):
                series.prepare_restores()
            for cut in cuts:
                outcomes.append(series.run_cut(cut))
                print(outcomes[-1], flush=True)
                if not outcomes[-1].is_recovered or time.monotonic() > deadline:
                    break
    finally:
        visitor.remove_guest()
    verdicts = [outcome.verdict for outcome in outcomes]
    result = {
        "machine": describe_machine(),
        "seed": arguments.seed,
        "file_system": disk.get_file_system(NODES[0]),
        "passed": verdicts.count("ok"),
        "failed": verdicts.count("FAILED"),
        "not_counted": verdicts.count("not counted"),
        "not_run": len(cuts) - len(outcomes),
        "cuts": [asdict(outcome) for outcome in outcomes],
    }
    print_result(result, arguments.json)
    if result["failed"]:
        sys.exit(1)  # the files stay for inspection
    series.clear()


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
