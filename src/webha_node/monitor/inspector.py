"""The program of webha-inspection, which looks for the problems that webha-watch may not or need not poll.

A check returns whether its problem exists. One that fails or hangs keeps its last result. :mod:`inspection` starts this
program, and turns its findings into alerts.
"""

import json
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Thread
from xml.etree.ElementTree import ParseError

from webha_node.monitor import capacity, conditions
from webha_node.monitor.inspection import FINDINGS_PATH, PLAN_PATH, get_result_path
from webha_node.site import journal, layout, replacement, web_server
from webha_node.site.apps import APPS
from webha_node.site.model import Site
from webha_node.site.transfer.importer import IMPORT_MARKER_TABLE, IMPORT_RECORD_FILE
from webha_node.system import crm_mon, files, lock, sql, vip
from webha_node.system.commands import EXIT_TIMED_OUT, run
from webha_node.upkeep.pool import has_rejected_peer

Values = capacity.Values
Check = tuple[str, str, Callable[[], object]]  # a problem's code, the site or unit that it concerns, and its condition
CHECK_SECONDS, _SCAN_SECONDS = 60, 300


@dataclass(frozen=True)
class InspectedSite(Site):
    app: str = ""
    is_installed: bool = False  # by the deploy, so it must have tables even without an import


@dataclass(frozen=True)
class Plan:
    """The units, files and sites to inspect. tasks/watch.py writes this plan to ``PLAN_PATH``."""

    running_units: list[str]
    enabled_units: list[str]
    backup_timers: list[str]
    backup_folder: str | None  # None also for a remote target
    firewall_query: str  # exits with 1 if the rules are not loaded
    certificates: list[str]
    certificate_days: list[int]  # each has an alert of its own, so that one missed message does not end the site
    sites: list[InspectedSite]
    scans: list[str]  # the status's slow queries, which store their results


def list_checks(plan: Plan, brick: str) -> Iterator[Check]:
    yield "disk-read-only", "", lambda: _read_output("sh", "-c", conditions.build_read_only_script(brick))
    yield "web-configuration", "", lambda: _is_rejected("apache2ctl", "-t")
    yield "firewall-open", "", lambda: _is_rejected("sh", "-c", plan.firewall_query)
    yield "database-unsafe", "", _has_unsafe_variable
    yield "database-login", "", lambda: sql.find_login_error(run(*sql.build_client_command(), "-e", "DO 1").stderr)
    yield "resource-failed", "", lambda: conditions.list_failed_resources(_read_cluster())
    yield "resource-missing", "", _is_address_stopped
    yield "gluster-peer", "", has_rejected_peer
    yield "backup-target", "", lambda: plan.backup_folder and _is_target_unusable(plan.backup_folder)
    for code, units in (("unit-stopped", plan.running_units), ("backup-timer", plan.backup_timers)):
        yield from ((code, unit, partial(_is_stopped, unit)) for unit in units)
    for unit in plan.enabled_units:
        yield "unit-disabled", unit, partial(_is_disabled, unit)
    for days in plan.certificate_days:
        yield "node-certificate", str(days), partial(_is_expiring, plan.certificates, days)
    for site in plan.sites:
        yield from _list_site_checks(site)


def _list_site_checks(site: InspectedSite) -> Iterator[Check]:
    yield "code-changed", site.name, lambda: "code" in _read_local_path_kinds(site)
    yield "uploads-local", site.name, lambda: _read_local_path_kinds(site) - {"code"}
    yield "table-unsuitable", site.name, lambda: _query(conditions.build_table_check_query(site.database))
    yield "release-differs", site.name, lambda: web_server.is_serving_former_release(Path(site.root))
    yield "site-interrupted", site.name, lambda: can_check_data(site) and _is_interrupted(site)
    yield "site-incomplete", site.name, lambda: can_check_data(site) and _has_lost_data(site)


def _read_output(*command: str) -> str:
    result = run(*command, seconds=CHECK_SECONDS)
    if result.returncode != 0:
        raise OSError(f"{command[0]}: {result.stderr.strip()}")
    return result.stdout


def _is_rejected(*command: str) -> bool:
    result = run(*command, seconds=CHECK_SECONDS)
    if result.returncode == EXIT_TIMED_OUT:
        raise TimeoutError(result.stderr)
    return result.returncode == 1


def _query(statement: str) -> list[str]:
    return _read_output(*sql.build_client_command(), "-e", statement).splitlines()


def _has_unsafe_variable() -> bool:
    rows = (row.partition("\t") for row in _query("SHOW GLOBAL VARIABLES"))
    return any(conditions.find_unsafe_variables({name.lower(): value for name, _, value in rows}))


def _read_cluster() -> crm_mon.CrmStatus:
    """Return Pacemaker's status, which has no resources while Pacemaker is stopped."""
    return crm_mon.parse_output(run("crm_mon", "-1r", "--output-as=xml", seconds=CHECK_SECONDS).stdout).status


def _is_address_stopped() -> bool:
    stopped = {resource.id for resource in _read_cluster().resources if not resource.nodes}
    return vip.VIP_RESOURCE in stopped or vip.VIP6_RESOURCE in stopped


def _is_target_unusable(folder: str) -> bool:
    if not os.access(f"{folder}/config", os.W_OK):
        return True
    used = _read_output("df", "--output=pcent", folder).split()[-1].rstrip("%")
    return used.isdigit() and int(used) >= conditions.TARGET_FULL_PERCENT


def _read_unit_state(unit: str) -> tuple[str, str]:
    return conditions.parse_unit_states(_read_output(*conditions.SHOW_UNITS_COMMAND, unit)).popitem()[1]


def _is_stopped(unit: str) -> bool:
    return _read_unit_state(unit)[0] == "inactive"  # a failed unit has an alert of its own


def _is_disabled(unit: str) -> bool:
    return conditions.is_off_at_boot(_read_unit_state(unit)[1])


def _is_expiring(paths: list[str], days: int) -> bool:
    return any(_is_rejected("openssl", "x509", "-noout", "-checkend", str(days * 86400), "-in", path) for path in paths)


def _read_local_path_kinds(site: Site) -> set[str]:
    lines = get_result_path(site.name, "astray").read_text(errors="replace").splitlines()
    return {line.partition("\t")[0] for line in lines if "\t" in line}


def can_check_data(site: Site) -> bool:
    """Return True on the active node, because only that one sees whether a job is still replacing the data."""
    if not vip.is_vip_local(site.vip):
        return False
    if run("pgrep", "-U0", "-f", "python3.*node[.]pyz (backup|copy|site)$").returncode == 0:
        raise BlockingIOError("a command is working on a site")
    return True


def list_tables(site: Site) -> list[str]:
    return _query(f"SELECT table_name FROM information_schema.tables WHERE table_schema='{site.database}'")


def _is_interrupted(site: Site) -> bool:
    if replacement.read_marker(Path(site.root)):
        return True
    update = journal.read_entry(Path(site.root))
    return bool(update and update.is_unfinished) or IMPORT_MARKER_TABLE in list_tables(site)


def _has_lost_data(site: InspectedSite) -> bool:
    app, had_data = APPS[site.app], site.is_installed or Path(site.root, IMPORT_RECORD_FILE).exists()
    if not (app.tables and had_data):
        return False
    return not Path(site.root, app.settings).exists() or not list_tables(site)


def _expire_scan_results(site: Site) -> None:
    """Make the scans repeat what has found something, or is incomplete."""
    search, tables = get_result_path(site.name, "site files"), get_result_path(site.name, "table copies")
    with suppress(FileNotFoundError):
        if _read_local_path_kinds(site):
            os.utime(get_result_path(site.name, "astray"), (0, 0))
    with suppress(FileNotFoundError):
        if b"incomplete" in search.read_bytes().splitlines():
            search.unlink()
    with suppress(FileNotFoundError):
        if tables.stat().st_mtime - lock.JOURNAL_PATH.stat().st_mtime < conditions.QUIET_SECONDS:
            tables.unlink()


def evaluate_condition(condition: Callable[[], object], last_result: bool) -> bool:
    """Call ``condition`` in a thread, because a read from the volume or from a share can hang."""
    results = [last_result]

    def store_result() -> None:
        with suppress(OSError, ParseError, layout.LayoutError):
            results.append(bool(condition()))

    thread = Thread(target=store_result, daemon=True)
    thread.start()
    thread.join(CHECK_SECONDS)
    return results[-1]


def read_plan() -> Plan:
    stored = json.loads(PLAN_PATH.read_text(encoding="utf-8"))["plan"]
    return Plan(**stored | {"sites": [InspectedSite(**site) for site in stored["sites"]]})


def main(values: Values) -> None:
    plan = read_plan()
    FINDINGS_PATH.parent.mkdir(parents=True, exist_ok=True)
    for site in plan.sites:
        _expire_scan_results(site)
    for scan in plan.scans:
        run("timeout", "-k", "5", str(_SCAN_SECONDS), "sh", "-c", scan, seconds=_SCAN_SECONDS + CHECK_SECONDS)
    former = FINDINGS_PATH.read_text(encoding="utf-8").splitlines() if FINDINGS_PATH.exists() else []
    findings = ""
    for code, subject, condition in list_checks(plan, values.brick):
        if evaluate_condition(condition, f"{code} {subject}" in former):
            findings += f"{code} {subject}\n"
    files.write_atomically(FINDINGS_PATH, findings)
