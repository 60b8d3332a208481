"""Public names of earlier releases. They keep working, and each use emits a DeprecationWarning."""

import sys
import warnings
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

# Former name to replacement, deprecated since 0.4.0 or as _DEPRECATED_SINCE says.
# A former module also has every name of its replacement.
FORMER_NAMES = {
    "webha.alerts.operations.tested": "webha.alerts.operations.send_test_alert",
    "webha.apache.operations.configuration_in_force": "webha.apache.operations.reload_apache",
    "webha.apache.operations.handed_over": "webha.apache.operations.hand_over_to_pacemaker",
    "webha.apache.operations.ready_for_the_cluster": "webha.apache.operations.assert_ready_for_pacemaker",
    "webha.backup.operations.backup_created": "webha.backup.operations.create_backup",
    "webha.backup.operations.begun": "webha.backup.operations.restic_repository",
    "webha.backup.operations.drilled": "webha.backup.operations.run_restore_drill",
    "webha.backup.operations.off": "webha.backup.operations.disable_backups",
    "webha.backup.operations.repository_initialised": "webha.backup.operations.restic_repository",
    "webha.backup.operations.restored": "webha.backup.operations.restore_backup",
    "webha.backup.operations.settled": "webha.backup.operations.clear_site_caches",
    "webha.backup.operations.taken": "webha.backup.operations.create_backup",
    "webha.cloud.decisions.Wanted": "webha.cloud.decisions.DesiredCloud",
    "webha.cloud.facts.Project": "webha.cloud.facts.OpenStackProject",
    "webha.cloud.operations.former_vip_removed": "webha.cloud.operations.remove_previous_vip",
    "webha.cloud.operations.port": "webha.cloud.operations.vip_port",
    "webha.cloud.operations.removed": "webha.cloud.operations.remove_cloud_resources",
    "webha.cloud.operations.security_group_attached": "webha.cloud.operations.attach_security_group",
    "webha.cluster.cib.Wanted": "webha.cluster.cib.DesiredCib",
    "webha.cluster.election.leave_to_the_last_step": "webha.compat.do_nothing",
    "webha.cluster.operations.configuration_in_force": "webha.cluster.operations.activate_configuration",
    "webha.cluster.operations.configured": "webha.cluster.operations.cib_objects",
    "webha.cluster.operations.former_forgotten": "webha.cluster.operations.remove_departed_nodes",
    "webha.cluster.operations.key_carried": "webha.cluster.operations.copy_authkey",
    "webha.cluster.operations.key_made": "webha.cluster.operations.generate_authkey",
    "webha.cluster.operations.key_rotated": "webha.cluster.operations.rotate_authkey",
    "webha.cluster.operations.online": "webha.cluster.operations.wait_for_nodes_online",
    "webha.cluster.operations.running": "webha.cluster.operations.wait_for_resources",
    "webha.cluster.operations.served": "webha.cluster.operations.site_reachable",
    "webha.cluster.operations.stray_removed": "webha.cluster.operations.remove_default_cluster",
    "webha.drupal": "webha.site",
    "webha.drupal.facts": "webha.site.facts",
    "webha.drupal.facts.Candidate": "webha.site.facts.AptCandidate",
    "webha.drupal.facts.Drupal": "webha.site.facts.SiteInstallation",
    "webha.drupal.operations": "webha.site.installation",
    "webha.drupal.operations.local_cache": "webha.site.installation.template_cache",
    "webha.drupal.operations.password_alone": "webha.site.installation.revoke_old_passwords",
    "webha.drupal.operations.release": "webha.compat_operations.deploy_first_release",
    "webha.firewall.operations.closed": "webha.firewall.operations.firewall_rules",
    "webha.firewall.operations.lets_visitors_in": "webha.firewall.operations.assert_web_ports_open",
    "webha.firewall.operations.opened": "webha.firewall.operations.remove_firewall",
    "webha.firewall.state.Opening": "webha.firewall.state.AllowRule",
    "webha.galera.facts.Account": "webha.galera.facts.AccountGrants",
    "webha.galera.last_join": "webha.galera.operations",
    "webha.galera.last_join.leave_to_the_site": "webha.compat.do_nothing",
    "webha.galera.operations.bootstrapped": "webha.galera.operations.bootstrap_cluster",
    "webha.galera.operations.configuration_in_force": "webha.galera.operations.activate_configuration",
    "webha.galera.operations.configured": "webha.galera.operations.configuration_file",
    "webha.galera.operations.joined": "webha.galera.operations.wait_for_join",
    "webha.galera.operations.keys_in_force": "webha.galera.operations.reload_tls_keys",
    "webha.galera.operations.member": "webha.galera.operations.join_cluster",
    "webha.galera.operations.settled": "webha.galera.operations.wait_for_start_or_stop",
    "webha.galera.operations.whole": "webha.galera.operations.assert_synced",
    "webha.gluster.debts": "webha.gluster.pending_heals",
    "webha.gluster.debts.Debts": "webha.gluster.pending_heals.PendingHeals",
    "webha.gluster.facts.Pool": "webha.gluster.facts.PoolPeers",
    "webha.gluster.operations.encrypted": "webha.gluster.operations.volume_tls",
    "webha.gluster.operations.keys_in_force": "webha.gluster.operations.activate_tls_keys",
    "webha.gluster.operations.management": "webha.gluster.operations.management_tls",
    "webha.gluster.operations.mounted": "webha.gluster.operations.mount_volume",
    "webha.gluster.operations.mountpoint_sealed": "webha.gluster.operations.immutable_mountpoint",
    "webha.gluster.replacement.brick_filled": "webha.gluster.replacement.reset_empty_brick",
    "webha.gluster.replacement.former_left": "webha.gluster.replacement.remove_departed_peers",
    "webha.gluster.replacement.healed": "webha.gluster.replacement.wait_for_heal",
    "webha.gluster.replacement.identity_taken": "webha.gluster.replacement.adopt_peer_uuid",
    "webha.ground.fact.Together": "webha.ground.fact.ParallelProbe",
    "webha.ground.manifest.Part": "webha.ground.manifest.Component",
    "webha.ground.ports.list_stack_ports": "webha.layers.lists.list_stack_ports",
    "webha.hosts.facts.Hosts": "webha.hosts.facts.HostsFiles",
    "webha.hosts.operations.known": "webha.hosts.operations.assert_node_entries",
    "webha.hosts.operations.names": "webha.hosts.operations.node_entries",
    "webha.lock.facts.Runs": "webha.lock.facts.LockAndJournal",
    "webha.machine.facts.Written": "webha.machine.facts.ManagedPrograms",
    "webha.machine.logs.logs": "webha.machine.logs.log_directories",
    "webha.machine.operations.former_removed": "webha.machine.operations.remove_obsolete_programs",
    "webha.machine.operations.placed": "webha.machine.operations.managed_files",
    "webha.machine.operations.removed": "webha.machine.operations.remove_managed_files",
    "webha.machine.releases.Upgrading": "webha.machine.releases.UpgradeInProgress",
    "webha.machine.trial": "webha.machine.validation",
    "webha.machine.trial.Trial": "webha.machine.validation.ConfigValidator",
    "webha.machine.trial.taken": "webha.machine.validation.validate_config",
    "webha.metrics.operations.off": "webha.metrics.operations.disable_exporters",
    "webha.metrics.operations.running": "webha.metrics.operations.exporter_services",
    "webha.metrics.units.Started": "webha.metrics.units.ExporterUnit",
    "webha.replace.facts.Health": "webha.replace.facts.HealthPage",
    "webha.replace.facts.Places": "webha.replace.facts.ClusterMembership",
    "webha.replace.operations.ready": "webha.replace.operations.wait_for_readiness",
    "webha.reset.facts.Belongings": "webha.reset.facts.ErasableLayers",
    "webha.reset.facts.Remains": "webha.reset.facts.LayerLeftovers",
    "webha.reset.operations.account_removed": "webha.reset.operations.remove_database_account",
    "webha.reset.operations.brick_erased": "webha.reset.operations.erase_brick",
    "webha.reset.operations.databases_erased": "webha.reset.operations.erase_databases",
    "webha.reset.operations.erased": "webha.reset.operations.remove_part",
    "webha.reset.operations.site_erased": "webha.reset.operations.erase_site",
    "webha.reset.operations.unconfigured": "webha.reset.operations.remove_pacemaker_objects",
    "webha.reset.operations.unmounted": "webha.reset.operations.unmount_volume",
    "webha.run.context.change_nodes": "webha.run.context.allow_membership_change",
    "webha.run.context.changes_nodes": "webha.run.context.can_change_membership",
    "webha.run.context.codename": "webha.run.context.get_debian_codename",
    "webha.run.context.controllers": "webha.run.context.get_control_hosts",
    "webha.run.context.debian": "webha.run.context.get_debian_release",
    "webha.run.context.described": "webha.run.context.load_inventory_nodes",
    "webha.run.context.members": "webha.run.context.get_cluster_hosts",
    "webha.run.context.new_machines": "webha.run.context.get_new_node_names",
    "webha.run.context.nodes": "webha.run.context.start_run",
    "webha.run.context.on_a_node": "webha.run.context.is_cluster_node",
    "webha.run.context.on_control": "webha.run.context.is_control_host",
    "webha.run.context.on_first": "webha.run.context.is_first_node",
    "webha.run.context.on_new_machine": "webha.run.context.is_new_node",
    "webha.run.context.on_second": "webha.run.context.is_second_node",
    "webha.run.context.one_by_one": "webha.run.context.iterate_node_turns",
    "webha.run.context.or_stop": "webha.run.context.call_or_abort",
    "webha.run.context.refuse_what_nobody_knows": "webha.run.context.validate_settings",
    "webha.run.context.require_control": "webha.run.context.require_control_host",
    "webha.run.context.restores": "webha.run.context.is_restore_run",
    "webha.run.context.settings": "webha.run.context.get_settings",
    "webha.run.context.this": "webha.run.context.get_current_node",
    "webha.run.context.timers": "webha.run.context.get_failover_timers",
    "webha.run.credentials": "webha.secrets.credentials",
    "webha.run.credentials.kept": "webha.secrets.credentials.read_or_create_secret_file",
    "webha.run.credentials.of_environment": "webha.secrets.credentials.get_secret_from_env",
    "webha.run.credentials.replace": "webha.secrets.credentials.write_secret_file",
    "webha.run.credentials.secret": "webha.secrets.credentials.get_or_create_secret",
    "webha.run.credentials.where": "webha.secrets.credentials.describe_password_location",
    "webha.run.failover": "webha.settings.failover",
    "webha.run.failover.matched": "webha.settings.failover.adjust_timers_to_token",
    "webha.run.failover.timers": "webha.settings.failover.resolve_profile",
    "webha.run.inventory": "webha.ground.inventory",
    "webha.run.inventory.addressed_as": "webha.ground.inventory.list_site_hostnames",
    "webha.run.inventory.certified_for": "webha.ground.inventory.list_certificate_names",
    "webha.run.inventory.network_of": "webha.ground.inventory.get_cluster_subnet",
    "webha.run.inventory.problems": "webha.ground.inventory.find_inventory_problems",
    "webha.run.keys": "webha.secrets.keys",
    "webha.run.keys.allowed": "webha.secrets.keys.list_node_common_names",
    "webha.run.keys.lasting": "webha.secrets.keys.validate_hsts",
    "webha.run.keys.node": "webha.secrets.keys.get_or_issue_node_certificate",
    "webha.run.keys.site": "webha.secrets.keys.build_site_pem",
    "webha.run.keys.trusted": "webha.secrets.keys.read_trusted_cas",
    "webha.run.ports": "webha.ground.ports",
    "webha.run.ports.Asked": "webha.ground.ports.AllowRule",
    "webha.run.ports.asked": "webha.ground.ports.parse_allow_rule",
    "webha.run.ports.table": "webha.layers.lists.list_stack_ports",
    "webha.run.rotation": "webha.secrets.rotation",
    "webha.run.rotation.adopt": "webha.secrets.rotation.move_stage_files",
    "webha.run.rotation.adopted": "webha.secrets.rotation.commit_stage",
    "webha.run.rotation.asked": "webha.secrets.rotation.validate_rotation_part",
    "webha.run.rotation.signed": "webha.secrets.rotation.generate_missing_secrets",
    "webha.run.rotation.staged": "webha.secrets.rotation.use_stage_directory",
    "webha.run.rotation.stages": "webha.secrets.rotation.prepare_stages",
    "webha.secrets.rotation.adopted": "webha.secrets.rotation.commit_stage",
    "webha.site.archive": "webha.site.source.archive",
    "webha.site.facts.Candidate": "webha.site.facts.AptCandidate",
    "webha.site.facts.Drupal": "webha.site.facts.SiteInstallation",
    "webha.site.facts.Releases": "webha.site.facts.SiteReleases",
    "webha.site.import_export": "webha.site.transfer.operations",
    "webha.site.import_export.brought": "webha.site.transfer.operations.import_data",
    "webha.site.import_export.exported": "webha.site.transfer.operations.export_site",
    "webha.site.installation.local_cache": "webha.site.installation.template_cache",
    "webha.site.installation.password_alone": "webha.site.installation.revoke_old_passwords",
    "webha.site.moves": "webha.site.transfer.operations",
    "webha.site.moves.brought": "webha.site.transfer.operations.import_data",
    "webha.site.moves.exported": "webha.site.transfer.operations.export_site",
    "webha.site.moving": "webha.site.transfer.inputs",
    "webha.site.moving.Given": "webha.site.transfer.inputs.ImportFile",
    "webha.site.operations.begun": "webha.site.operations.activate_first_release",
    "webha.site.operations.changed": "webha.site.operations.activate_release",
    "webha.site.operations.followed": "webha.site.operations.sync_release",
    "webha.site.operations.kept": "webha.site.operations.prune_releases",
    "webha.site.operations.placed": "webha.site.operations.unpack_release",
    "webha.site.operations.returned": "webha.site.operations.rollback",
    "webha.site.release": "webha.site.source.requested",
    "webha.site.release.Wanted": "webha.site.source.requested.RequestedRelease",
    "webha.site.state.SiteLocation": "webha_node.site.model.Site",
    "webha.site.state.Where": "webha_node.site.model.Site",
    "webha.upkeep.facts.Python": "webha.upkeep.facts.PythonWorks",
    "webha.upkeep.facts.Ready": "webha.upkeep.facts.ReleaseUpgradeReadiness",
    "webha.upkeep.facts.Work": "webha.upkeep.facts.PendingUpdates",
    "webha.upkeep.next_debian.may_begin": "webha.upkeep.next_debian.assert_ready_for_upgrade",
    "webha.upkeep.next_debian.moved": "webha.upkeep.next_debian.upgrade_debian_release",
    "webha.upkeep.next_debian.python_runs": "webha.upkeep.next_debian.repair_python",
    "webha.upkeep.operations.in_service": "webha.upkeep.operations.return_to_service",
    "webha.upkeep.operations.out_of_service": "webha.upkeep.operations.take_out_of_service",
    "webha.upkeep.rolling.renewed": "webha.upkeep.rolling.upgrade_or_restart_nodes",
    "webha.vip.facts.Devices": "webha.vip.facts.VipDevices",
    "webha.vip.facts.Networkd": "webha.vip.facts.VipLink",
    "webha.vip.operations.address_removed": "webha.vip.operations.remove_address",
    "webha.vip.operations.watched": "webha.vip.operations.support_files",
}
_DEPRECATED_SINCE = dict.fromkeys(("webha.ground.ports.list_stack_ports", "webha.site.state.SiteLocation"), "0.5.0")
_PARENTS = {name.rpartition(".")[0] for name in FORMER_NAMES}


def install_aliases() -> None:
    """Make the former names importable. Further calls do nothing."""
    if not any(isinstance(finder, _AliasFinder) for finder in sys.meta_path):
        sys.meta_path.insert(0, _AliasFinder())


def do_nothing() -> None:
    """Stand in for a call that deploy files no longer need."""


def _resolve_former_name(module: str, name: str) -> Any:
    """Return the replacement of ``module.name`` with a warning. Raises AttributeError if there is none."""
    former = f"{module}.{name}"
    if _is_former_module(former):
        return import_module(former)
    replacement = FORMER_NAMES.get(former) or (f"{FORMER_NAMES[module]}.{name}" if module in FORMER_NAMES else None)
    if replacement is None or name.startswith("__"):
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    new_module, _, new_name = replacement.rpartition(".")
    value = getattr(import_module(new_module), new_name)
    advice = "remove the call" if value is do_nothing else f"use {replacement}"
    since = _DEPRECATED_SINCE.get(former, "0.4.0")
    warnings.warn(f"{former} is deprecated since {since}: {advice}", DeprecationWarning, stacklevel=2)
    return value


def _is_former_module(name: str) -> bool:
    return name in FORMER_NAMES and name in _PARENTS


class _AliasFinder(MetaPathFinder):
    """An import hook for former modules, and for current modules that have former names."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, _target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if _is_former_module(fullname):
            return ModuleSpec(fullname, _FormerModuleLoader(), is_package=True)
        spec = PathFinder.find_spec(fullname, path) if fullname in _PARENTS else None
        if spec is not None and spec.origin is not None:
            spec.loader = _CurrentModuleLoader(fullname, spec.origin)
        return spec


class _FormerModuleLoader(Loader):
    """A loader for a module that consists only of aliases."""

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = partial(_resolve_former_name, module.__name__)  # PEP 562


class _CurrentModuleLoader(SourceFileLoader):
    """A loader that adds aliases to an existing module."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        vars(module)["__getattr__"] = partial(_resolve_former_name, module.__name__)
