"""Fetch the sites' traffic reports from one node, and lay them out for the terminal."""

import json
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from webha.console import ssh
from webha.console.cluster import Cluster
from webha.ground.manifest import build_program_command
from webha.ground.text import escape_text
from webha_node.monitor.traffic.store import KEPT_DAYS
from webha_node.protocol import ReadTraffic
from webha_node.system.hints import TaskHint, build_style_assignment

type Report = Mapping[str, Any]
_ROWS, _OTHER_CAUSES, _WIDTH = 3, 3, 118
# The report's lists, each with its heading and the text of a row.
_SECTIONS: dict[str, tuple[str, Callable[[Report], str]]] = {
    "urls": ("URLs by PHP time", "{url}".format_map),
    "clients": ("Clients by PHP time", "{address}".format_map),
    "agents": ("User agents", "{agent}".format_map),
    "uncached": ("Not cached because", "{reason}".format_map),
    "waits": ("Slow requests were in", "{component}, which {activity} ({file})".format_map),
    "hosts": ("Outside hosts", "{host}".format_map),
    "queries": ("Slow queries", "{query}".format_map),
    "cron_jobs": ("Slow cron jobs", "{job}".format_map),
    "failed_urls": ("Failed URLs", "{url}".format_map),
    "fatal_errors": ("Fatal errors", "{component}, {place}: {message}".format_map),
}


def fetch_reports(cluster: Cluster, request: ReadTraffic) -> list[Report]:
    """Ask the active node, whose records are the newest, or else any other. Raises ConsoleError."""
    logins = cluster.logins
    with suppress(ssh.ConsoleError):
        logins = [ssh.find_active_node(logins, cluster.settings.active_address, {})[0]]
    script, failures = f"{build_style_assignment()} exec nice {build_program_command(request.program)}", []
    for login in logins:
        process = ssh.start(login, script, request.encode().encode())
        output, errors = (text.decode(errors="replace") for text in process.communicate())
        if process.returncode == 0:
            return list(json.loads(output.splitlines()[-1]))
        is_outdated = "node.pyz" in errors and "Traceback" not in errors
        reason = f"it records no traffic yet: run {TaskHint('deploy')}" if is_outdated else ssh.get_last_line(errors)
        failures.append(f"\n  {login.name}: {escape_text(reason)}")
    raise ssh.ConsoleError(f"no node has sent a report{''.join(failures)}")


def format_reports(reports: Sequence[Report], request: ReadTraffic, *, has_several_sites: bool) -> str:
    """Return the first site's report, and a line for each of the others."""
    first, *others = reports
    lines = [*_list_causes(first, request, f"{first['site']}: " if has_several_sites else ""), ""]
    lines += [f"From {_format_time(request.since)} to {_format_time(request.until)}, on all nodes:"]
    lines += [*_list_totals(first), "", *_list_details(first)]
    lines += [""] * bool(others)
    for report in others:
        cause = report["causes"][0]["cause"] if report["causes"] else "no problem found"
        lines.append(_shorten(f"--site {report['site']}: {report['requests']:,} requests, {cause}"))
    return "\n".join(map(escape_text, lines)).rstrip()


def _format_time(at: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(at))


def _format_period(cause: Report) -> str:
    since, until, today = (
        _format_time(cause["since"]),
        _format_time(cause["until"] + 59),
        _format_time(time.time())[:11],
    )
    return f"{since.removeprefix(today)} to {until.removeprefix(since[:11])}"


def _describe_absent_cause(report: Report) -> str:
    return "No cause found: there are too few errors to tell." if report["errors"] else "No problem found."


def _list_causes(report: Report, request: ReadTraffic, prefix: str) -> Iterator[str]:
    if not report["causes"]:
        limit = f" The records go back {KEPT_DAYS} days." if request.since < time.time() - KEPT_DAYS * 86400 else ""
        yield prefix + (_describe_absent_cause(report) if report["requests"] else "No requests were recorded.") + limit
        return
    first, *others = report["causes"]
    ending = ", now over" if first["has_ended"] else ""
    yield f"{prefix}Likely cause ({_format_period(first)}{ending}): {first['cause']}. {first['step']}"
    if first["follows_update"]:
        command = TaskHint("rollback", site=report["site"] if prefix else "")
        yield f"It began after an update. To undo that, run: {command}"
    for cause in others[:_OTHER_CAUSES]:
        yield _shorten(f"Also ({_format_period(cause)}): {cause['cause']}")
    if first["until"] - first["since"] < (request.until - request.since) / 2:
        period = f'--since "{_format_time(first["since"])}" --until "{_format_time(first["until"] + 59)}"'
        yield f"For the figures of only that time, add: {period}"


def _list_totals(report: Report) -> Iterator[str]:
    results, statuses = report["results"], "".join(f", {count:,} {name}" for name, count in report["statuses"].items())
    yield f"{report['requests']:,} requests{statuses}"
    if report["median_ms"] is not None:
        yield (
            f"{report['pages']:,} pages: {report['hit_rate']:.0%} from the cache, median {report['median_ms']:,} ms, "
            f"95% within {report['p95_ms']:,} ms, {report['slow']:,} over 1 s"
        )
    yield f"Errors: {report['errors']:,}, including {results['overloaded']:,} turned away by an overload"
    if results["closed"]:
        yield f"Requests while the site was closed: {results['closed']:,}"


def _list_details(report: Report) -> Iterator[str]:
    for name, (heading, format_row) in _SECTIONS.items():
        for index, row in enumerate(report[name][:_ROWS]):
            seconds = f"{row['seconds']:,.1f} s" if row["seconds"] else ""
            yield _shorten(f"{'' if index else heading:21} {row['count']:>7,}x {seconds:>10}  {format_row(row)}")


def _shorten(line: str) -> str:
    return line.rstrip() if len(line) <= _WIDTH else f"{line[: _WIDTH - 3]}..."
