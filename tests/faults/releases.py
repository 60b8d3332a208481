"""Measure how a Drupal update affects visitors.

``script/bench releases`` needs the deployed lab (script/demo). It reinstalls the site with the older release, writes
200 articles with an image each, and measures the page rate. Then it updates and rolls back while readers browse and an
editor saves articles through the virtual IP. ``--failing`` adds an update whose last step fails. ``--cuts`` cuts the
updating node's power in each phase. ``--failover N`` cuts the active node's power N times. Prints one JSON object.
"""

import argparse
import json
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from lab import visitor
from tests.faults import version_poller
from tests.faults.catalogue import FAULTS
from tests.faults.failing_release import build_failing_release
from tests.faults.fault_series import run_faults
from tests.faults.pages import Way, log_in, pages
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import (
    AS_SITE,
    DOCROOT,
    ROOT,
    VIP,
    converge,
    everywhere,
    lab,
    on,
    page,
    pyinfra,
    start,
    use_own_disks,
    wait_for_healthy_cluster,
)

ARTICLES = 200
CONTENT = Path(__file__).with_name("content.php")
CONFIRM = ("--data", "confirm=hacloud")
PHASES = ("begun", "switched", "updating")


@contextmanager
def watch_releases(result: dict[str, Any]) -> Iterator[None]:
    """Poll the served release during the block, and store the observations in ``result``."""
    command = ["ip", "netns", "exec", visitor.VISITOR_NAMESPACE, sys.executable, "-m", "tests.faults.version_poller"]
    with (
        version_poller.install_version_page(),
        subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process,
    ):
        try:
            yield
        finally:
            output, _ = process.communicate("")
            result |= json.loads(output)


@contextmanager
def run_traffic(result: dict[str, Any]) -> Iterator[None]:
    """Run readers and a writer in the visitor's namespace during the block, and store their figures in ``result``."""
    command = ["ip", "netns", "exec", visitor.VISITOR_NAMESPACE, sys.executable, "-m", "tests.faults.traffic"]
    process = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    time.sleep(5)
    try:
        yield
    finally:
        time.sleep(3)
        output, _ = process.communicate("")
        figures = json.loads(output)
        written = on(
            "nodoha", "mariadb -N -B -e \"SELECT title FROM drupal.node_field_data WHERE title LIKE 'write-%'\""
        )
        figures["writes_lost"] = sorted(set(figures.pop("written")) - set(written.split()))
        result |= figures


def time_task(result: dict[str, Any], key: str, *arguments: str) -> None:
    begin = time.monotonic()
    converge(*arguments)
    result[key] = round(time.monotonic() - begin, 1)
    print(f"releases: {key}: {result[key]} s", file=sys.stderr, flush=True)


def get_running_release() -> str:
    """Return the release that all nodes run. Fail if they differ."""
    releases = set(everywhere(f"readlink {DOCROOT}/.webha-current; cat /run/webha/site.release").values())
    assert len(releases) == 1, releases
    return releases.pop().splitlines()[-1]


def install_old_release(old: Path) -> dict[str, Any]:
    """Reinstall the site with the older release and its content, and measure the page rate."""
    result: dict[str, Any] = {}
    converge("tasks/reset.py", *CONFIRM, "--data", "layer=vip,backup,drupal", "--data", "before=False")
    time_task(result, "install_s", "tasks/drupal.py", "--data", f"drupal_archive={old}")
    converge("tasks/vip.py", "--data", "failover=fast")
    wait_for_healthy_cluster(300)
    active_node = find_vip_node()
    lab("ssh", active_node, f"cat > /var/tmp/content.php <<'END'\n{CONTENT.read_text()}\nEND")
    on(active_node, f"{AS_SITE} php /var/tmp/content.php {DOCROOT} {VIP} {ARTICLES}", timeout=1200)
    rates = {}
    for role, cookie in (("anonymous", ""), ("logged in", _log_in())):
        way = ("--cookie", cookie) if cookie else ()
        output = _run_as_visitor("--pages", *way)
        rates[role] = round(float(output), 1)
    result["pages_per_s"] = rates
    print(f"releases: {rates} pages a second", file=sys.stderr, flush=True)
    return result


def find_vip_node() -> str:
    """Return the node that has the virtual IP."""
    return next(
        name for name, output in everywhere(f"ip -4 -o a | grep -c ' {VIP}/' || :").items() if output.strip() == "1"
    )


def _log_in() -> str:
    return _run_as_visitor("--session")


def _run_as_visitor(*arguments: str) -> str:
    command = [
        "ip",
        "netns",
        "exec",
        visitor.VISITOR_NAMESPACE,
        sys.executable,
        "-m",
        "tests.faults.releases",
        *arguments,
    ]
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def update_and_roll_back(new: Path) -> dict[str, Any]:
    """Update and roll back while readers and a writer are active."""
    result: dict[str, Any] = {"update": {}, "rollback": {}}
    with run_traffic(result["update"]):
        time_task(result["update"], "run_s", "tasks/site.py", "--data", f"drupal_archive={new}")
    assert page().count("<title>") == 1
    with run_traffic(result["rollback"]):
        time_task(result["rollback"], "run_s", "tasks/rollback.py", *CONFIRM)
    result["rollback"]["given_up"] = len(result["rollback"].pop("writes_lost"))
    return result


def run_failing_update(new: Path) -> dict[str, Any]:
    """Run an update whose last step fails while readers and a writer are active."""
    result: dict[str, Any] = {}
    before = get_running_release(), _query_rows()
    with build_failing_release(new) as archive, run_traffic(result):
        arguments = ("tasks/site.py", "-y", "--data", f"drupal_archive={archive}")
        run = pyinfra(*arguments, timeout=3000)
        result |= {"exit": run.code, "said": " ".join(re.findall(r"the site is unchanged.*", run.text)[:1])}
    return result | {"as_before": (get_running_release(), _query_rows()) == before}


def _query_rows() -> str:
    return on(
        "nodoha",
        (
            "mariadb -N -B -e \"SELECT COUNT(*) FROM drupal.node_field_data WHERE title LIKE 'article-%'; "
            "SELECT value FROM drupal.key_value WHERE collection='system.schema' AND name='system'\""
        ),
    )


def cut_power_during_update(new: Path) -> list[dict[str, Any]]:
    """Cut the updating node's power in each phase, and record how the next run ends."""
    results = []
    arguments = ("tasks/site.py", "-y", "--data", f"drupal_archive={new}")
    for phase in PHASES:
        use_own_disks()
        active_node = find_vip_node()
        record: dict[str, Any] = {"phase": phase, "node": active_node}
        with watch_releases(record):
            run = start(*arguments)
            journal = f"{DOCROOT}/.webha-releases/journal.json"
            wait_for_phase = (
                f'for i in $(seq 6000); do grep -qs \'"phase": "{phase}"\' {journal} && exit 0; sleep 0.05; done; '
                "exit 1"
            )
            on(active_node, wait_for_phase, timeout=400)
            lab("cut", active_node)
            run.communicate(timeout=600)
            lab("boot", active_node)
            took = wait_for_healthy_cluster(400)
            begin = time.monotonic()
            converge(*arguments, "--data", "takeover=True")
            record |= {
                "run_ended": run.returncode,
                "whole_after_s": round(took),
                "next_run_s": round(time.monotonic() - begin),
            }
            time.sleep(5)
        record |= {"runs": get_running_release(), "rows": _query_rows().split()}
        print(f"releases: cut at {phase}: {record}", file=sys.stderr, flush=True)
        results.append(record)
        converge("tasks/rollback.py", *CONFIRM)
    return results


def measure_failovers(times: int) -> dict[str, Any]:
    """Cut the active node's power ``times`` times."""
    with TemporaryDirectory() as folder:
        runs = run_faults([FAULTS["power-cut-active"]] * times, "fast", Path(folder) / "faults.json")
    keys = ("gap_s", "read_gap_s", "write_gap_s", "whole_after_mend_s", "outcome", "missing")
    return {"runs": [{key: record.get(key) for key in keys} for record in runs["runs"]]}


def main() -> None:
    """Measure, on the lab that is up."""
    parser = argparse.ArgumentParser(prog="script/bench releases")
    parser.add_argument("--old", type=Path, help="an archive of the older release")
    parser.add_argument("--new", type=Path, help="an archive of the newer one")
    parser.add_argument("--failing", action="store_true", help="an update that fails, too")
    parser.add_argument("--cuts", action="store_true", help="power cuts at each phase of an update, too")
    parser.add_argument("--failover", type=int, default=0, help="power cuts of the node that serves, too")
    parser.add_argument("--json", type=Path, help="keep the result there")
    parser.add_argument("--pages", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--cookie", default="", help=argparse.SUPPRESS)
    parser.add_argument("--session", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.session:
        print(log_in("http")[0])
        return
    if arguments.pages:
        way = Way("http", arguments.cookie, kept=True)
        pages(way, 4, 4)
        print(pages(way, 10, 4))
        return
    if not (arguments.old and arguments.new):
        parser.error("--old and --new: two archives of a real Drupal")
    steps: list[tuple[str, Callable[[Path], Any], Path]]
    result: dict[str, Any] = {
        "machine": describe_machine(),
        "articles": ARTICLES,
        "old": arguments.old.name,
        "new": arguments.new.name,
    }
    visitor.connect_guest()
    try:
        steps = [("made", install_old_release, arguments.old), ("changed", update_and_roll_back, arguments.new)]
        if arguments.failing:
            steps.append(("failing", run_failing_update, arguments.new))
        if arguments.cuts:
            steps.append(("cuts", cut_power_during_update, arguments.new))
        if arguments.failover:
            steps.append(("failover", lambda *_: measure_failovers(arguments.failover), arguments.new))
        for name, step, archive in steps:
            result[name] = step(archive)
            if arguments.json:
                arguments.json.write_text(json.dumps(result))
    finally:
        visitor.remove_guest()
    print_result(result, arguments.json)


if __name__ == "__main__":
    main()
