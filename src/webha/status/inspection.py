"""The unit and the plan of the inspection, which :mod:`webha_node.monitor.inspector` runs on each node."""

import json
from collections.abc import Iterable
from dataclasses import asdict

from webha.backup.manifest import BACKUP_TIMER, LOGS_TIMER
from webha.backup.target import is_remote_target
from webha.firewall.facts import TABLE_LOADED_SCRIPT
from webha.firewall.state import UNIT as FIREWALL_UNIT
from webha.galera import facts as galera
from webha.gluster import facts as gluster
from webha.gluster.state import get_mount_unit_name
from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, build_program_command
from webha.machine.operations import File
from webha.programs.rights import get_program_rights
from webha.secrets.certificates import RENEW_BEFORE_DAYS
from webha.settings.schema import Settings
from webha.site.served_files import list_served_writable_folders
from webha.status import slow_checks
from webha.status.facts import BOOT_UNITS, OWN_UNITS
from webha_node.monitor.inspection import INSPECTION_UNIT, PLAN_PATH
from webha_node.monitor.inspector import InspectedSite, Plan
from webha_node.system.sites import add_label
from webha_node.web.fpm import SITE_UNIT

_SEARCH_SECONDS = 120
_REMINDER_DAYS = 14


def build_inspection_files(data: Settings) -> list[File]:
    plan = json.dumps({"": MANAGED_HEADER, "plan": asdict(build_plan(data))}, indent=1)
    program, rights = build_program_command("inspection"), get_program_rights("inspection")
    unit = render.render("node/webha-inspection.service.j2", program=program, rights=rights)
    return [File(str(PLAN_PATH), f"{plan}\n"), File(f"{UNIT_DIR}/{INSPECTION_UNIT}", unit)]


def build_plan(data: Settings) -> Plan:
    enabled = [*OWN_UNITS, *BOOT_UNITS, get_mount_unit_name(data.volume_mount)]
    if data.firewall:
        enabled.append(FIREWALL_UNIT)
    target, timers = data.repository, [site.get_path(BACKUP_TIMER) for site in data.sites]
    if data.galera_binlog:
        timers.append(LOGS_TIMER)
    is_used = {galera.TLS_KEY_PAIR_PATH: data.galera_tls, gluster.TLS_CERTIFICATE_PATH: data.gluster_tls}
    return Plan(
        running_units=[*OWN_UNITS, "glusterd.service", *(add_label(SITE_UNIT, site.name) for site in data.sites[1:])],
        enabled_units=enabled,
        backup_timers=timers if target else [],
        backup_folder=None if data.has_local_repository or (target and is_remote_target(target)) else target,
        firewall_query=TABLE_LOADED_SCRIPT if data.firewall else "true",
        certificates=[path for path in is_used if is_used[path]],
        certificate_days=[RENEW_BEFORE_DAYS, _REMINDER_DAYS],
        sites=[
            InspectedSite(site.root, site.vip, site.database, site.user, app=site.app.name, is_installed=site.install)
            for site in data.sites
        ],
        scans=[scan for settings in data.by_site.values() for scan in _list_scans(settings)],
    )


def _list_scans(data: Settings) -> Iterable[str]:
    folders = list_served_writable_folders(data)
    queries = slow_checks.build_queries(data.site, data.gluster_brick, folders, _SEARCH_SECONDS)
    return slow_checks.reuse_results(data.site, queries, slow_checks.REPEAT_SECONDS).values()
