"""The script and the unit with which each node looks for the problems that webha-watch may not or need not poll.

A check is a shell condition that succeeds if its problem exists. Most use the status's own queries.
:mod:`webha_node.monitor.inspection` starts the unit, and turns its findings into alerts.
"""

from collections.abc import Iterator
from shlex import quote
from typing import NamedTuple

from webha.alerts.manifest import INSPECTION_SCRIPT
from webha.backup.health import DISK_FULL_PERCENT
from webha.backup.manifest import BACKUP_TIMER, LOGS_TIMER
from webha.backup.target import is_remote_target
from webha.firewall.facts import TABLE_LOADED_SCRIPT
from webha.firewall.state import UNIT as FIREWALL_UNIT
from webha.galera import facts as galera
from webha.galera.durability import RISK_CONDITION
from webha.gluster import facts as gluster
from webha.gluster.state import get_mount_unit_name
from webha.ground import render
from webha.ground.manifest import UNIT_DIR
from webha.lock.manifest import JOURNAL_FILE
from webha.machine.operations import File
from webha.programs.rights import INSPECTION_RIGHTS
from webha.secrets.certificates import RENEW_BEFORE_DAYS
from webha.settings.schema import Settings
from webha.site.served_files import list_served_writable_folders
from webha.site.state import IMPORTING_TABLE
from webha.site.table_copies import QUIET_SECONDS
from webha.site.tables import build_table_check_query
from webha.status import slow_checks
from webha.status.facts import BOOT_UNITS, OWN_UNITS, READ_ONLY_CHECK_SCRIPT, SCRATCH_DIRECTORY
from webha.status.site_queries import build_front_page_query
from webha_node.monitor.inspection import FINDINGS_PATH, INSPECTION_UNIT
from webha_node.site import journal, layout
from webha_node.site.state_folders import REPLACEMENT_MARKER
from webha_node.site.transfer.importer import IMPORT_RECORD_FILE
from webha_node.site.web_server import SERVED_RELEASE_FILE
from webha_node.system.sites import add_label, get_site_path
from webha_node.system.sql import LOGIN_DENIED_PATTERN
from webha_node.web.fpm import SITE_UNIT

_SEARCH_SECONDS = 120
_REMINDER_DAYS = 14
_CANNOT_TELL = "exit 124"  # as after a timeout


class Check(NamedTuple):
    """A problem's code, the site, unit or file that it would concern, and its condition."""

    code: str
    subject: str
    condition: str


def _match_sql(query: str, pattern: str) -> str:
    """Return the condition that a row of the query's result matches ``pattern``."""
    return f'rows=$({galera.SQL_COMMAND} {quote(query)}) || {_CANNOT_TELL}; echo "$rows" | grep {quote(pattern)}'


def build_inspection_files(data: Settings) -> list[File]:
    checks, scans = list(list_node_checks(data)), []
    for settings in data.by_site.values():
        checks += list_site_checks(settings)
        scans += _list_scans(settings)
    script = render.render(
        "node/inspection.sh.j2",
        findings=FINDINGS_PATH,
        scans=[quote(scan) for scan in scans],
        checks=[" ".join(map(quote, check)) for check in checks],
    )
    unit = render.render("node/webha-inspection.service.j2", script=INSPECTION_SCRIPT, rights=INSPECTION_RIGHTS)
    return [File(INSPECTION_SCRIPT, script), File(f"{UNIT_DIR}/{INSPECTION_UNIT}", unit)]


def list_node_checks(data: Settings) -> Iterator[Check]:
    read_only = READ_ONLY_CHECK_SCRIPT.format(brick=quote(data.gluster_brick), scratch=SCRATCH_DIRECTORY)
    yield Check("disk-read-only", "", f"( {read_only} ) | grep .")
    yield Check("web-configuration", "", "apache2ctl -t; [ $? = 1 ]")
    yield Check("database-unsafe", "", _match_sql(f"SELECT {RISK_CONDITION}", "1"))
    yield Check("database-login", "", f"{galera.SQL_COMMAND} 'DO 1' 2>&1 | grep -E {quote(LOGIN_DENIED_PATTERN)}")
    yield Check(
        "resource-failed", "", """crm_mon -1r --output-as=xml | grep -E '<resource .* (failed|blocked)="true"'"""
    )
    yield Check("resource-missing", "", """crm_mon -1r --output-as=xml | grep 'IPaddr2" role="Stopped"'""")
    yield Check("gluster-peer", "", "gluster --mode=script peer status | grep 'Peer Rejected'")
    if data.backup_target is not None:
        yield from _list_backup_checks(data, data.backup_target)
    running = [*OWN_UNITS, "glusterd.service", *(add_label(SITE_UNIT, site.name) for site in data.sites[1:])]
    for unit in running:
        yield Check("unit-stopped", unit, f"systemctl is-active {unit} | grep -x inactive")
    enabled = [*OWN_UNITS, *BOOT_UNITS, get_mount_unit_name(data.volume_mount)]
    if data.firewall:
        enabled.append(FIREWALL_UNIT)
        yield Check("firewall-open", "", f"( {TABLE_LOADED_SCRIPT} ); [ $? = 1 ]")
    for unit in enabled:
        yield Check("unit-disabled", unit, f"systemctl is-enabled {quote(unit)} | grep -E 'disabled|masked|runtime'")
    certificates = []
    if data.galera_tls:
        certificates.append(galera.TLS_KEY_PAIR_PATH)
    if data.gluster_tls:
        certificates.append(gluster.TLS_CERTIFICATE_PATH)
    if certificates:
        # Each has an alert of its own, so that one missed message does not end the site.
        for days in (RENEW_BEFORE_DAYS, _REMINDER_DAYS):
            yield Check("node-certificate", str(days), _build_expiry_condition(certificates, days))


def _build_expiry_condition(paths: list[str], days: int) -> str:
    return " || ".join(f"! openssl x509 -noout -checkend {days * 86400} -in {path}" for path in paths)


def _list_backup_checks(data: Settings, target: str) -> Iterator[Check]:
    if not is_remote_target(target):
        used = f"$(df --output=pcent {quote(target)} | tr -dc 0-9)"
        yield Check("backup-target", "", f'[ ! -w {quote(target)}/config ] || [ "{used}" -ge {DISK_FULL_PERCENT} ]')
    timers = [get_site_path(BACKUP_TIMER, site.root) for site in data.sites]
    if data.galera_binlog:
        timers.append(LOGS_TIMER)
    for timer in timers:
        yield Check("backup-timer", timer, f"systemctl is-active {timer} | grep -x inactive")


def list_site_checks(data: Settings) -> Iterator[Check]:
    site = data.site
    root, local_paths = quote(site.root), slow_checks.get_result_path(site, "astray")
    yield Check("code-changed", site.name, f"grep ^code {local_paths}")
    yield Check("uploads-local", site.name, f"grep -E '^(link|file_)' {local_paths}")
    yield Check("table-unsuitable", site.name, _match_sql(build_table_check_query(site.database), "."))
    unfinished_phase = f'"phase": "({"|".join(journal.UNFINISHED_PHASES)})"'
    interruptions = (
        f"[ -s {root}/{REPLACEMENT_MARKER} ]",
        f"grep -E {quote(unfinished_phase)} {root}/{layout.RELEASES_DIR}/{journal.FILE_NAME}",
        f"{galera.SQL_COMMAND} 'DESCRIBE `{site.database}`.{IMPORTING_TABLE}'",
    )
    # Only the active node checks the site's data, because it sees whether a job is still replacing them.
    if_settled = (
        f"ip -4 -o address show | grep -F ' {site.vip}/' || exit 1; "
        f"pgrep -f 'python3.*node[.]pyz (backup|copy|site)$' && {_CANNOT_TELL}; "
    )
    yield Check("site-interrupted", site.name, if_settled + " || ".join(interruptions))
    count_tables = f"SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='{site.database}'"
    if site.app.tables:
        had_data = "true" if site.install and not site.staging_of else f"[ -e {root}/{IMPORT_RECORD_FILE} ]"
        is_lost = f"[ -e {root}/{site.app.settings} ] || exit 0; {_match_sql(count_tables, '^0')}"
        yield Check("site-incomplete", site.name, f"{if_settled}{had_data} || exit 1; {is_lost}")
    served = f"$(cat {get_site_path(SERVED_RELEASE_FILE, site.root)})"
    yield Check(
        "release-differs",
        site.name,
        f'link=$(readlink {root}/{layout.CURRENT_LINK}) && echo "$link/" | grep -vF "/{served}/"',
    )
    if not site.further_name:  # webha-watch itself requests the pages of the further sites
        has_data = _match_sql(count_tables, "[1-9]") if site.app.tables else "true"
        yield Check("front-page", site.name, f"{if_settled}{has_data} && ( {build_front_page_query(site)} ) | grep .")


def _list_scans(data: Settings) -> list[str]:
    """Return the scripts that renew a site's slow checks: when they are due, incomplete, or have found something."""
    site = data.site
    queries = slow_checks.build_queries(site, data.gluster_brick, list_served_writable_folders(data), _SEARCH_SECONDS)
    local_paths, files, tables = (slow_checks.get_result_path(site, name) for name in queries)
    expirations = (
        f"grep . {local_paths} && touch -d @0 {local_paths}",
        f"grep -x incomplete {files} && rm {files}",
        # The comparison right after a command has left out the tables which that command had changed.
        f"[ $(($(stat -c %Y {tables}) - $(stat -c %Y {JOURNAL_FILE}))) -lt {QUIET_SECONDS} ] && rm {tables}",
    )
    return [*expirations, *slow_checks.reuse_results(site, queries, slow_checks.REPEAT_SECONDS).values()]
