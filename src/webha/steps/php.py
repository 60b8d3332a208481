"""Start a PHP-FPM for each site, and Debian's for the health pages, before and after Apache turns to them."""

from pyinfra.context import host

from webha.apache import files, fpm, limits, manifest, php, quiet, site_services, staging
from webha.apache.editor import Editor, render_editor_files
from webha.apache.operations import reload_apache
from webha.apache.site_files import render_site_files, render_sites_slice
from webha.apache.tier import Removals
from webha.apache.validation import build_fpm_validator, build_php_validator
from webha.backup import local_points
from webha.layers.lists import list_site_parts
from webha.machine import operations as machine
from webha.machine import validation
from webha.machine.sizing import Sizes
from webha.programs.rights import get_program_rights
from webha.reset.operations import remove_part
from webha.run import context, summary, survey
from webha.run.refusal import refuse_run
from webha.secrets.mail import describe_sender_problem, read_mail_settings
from webha.settings.schema import Settings
from webha.site import account_migration, fences, preflight
from webha.site.update_commands import list_check_paths
from webha.steps import php_version
from webha.upkeep import php_reload, site_restarts
from webha_node.system.hints import TaskHint
from webha_node.web.account import APACHE_ACCOUNT


def check_settings(data: Settings) -> None:
    """Stop the run if PHP's limits or the mail settings cannot work, and warn of doubtful ones."""
    for settings in data.by_site.values():
        if problems := limits.find_size_problems(settings.php_settings):
            refuse_run(*(settings.site.message_prefix + problem for problem in problems))
    if context.is_first_node() and (warning := limits.upload_limit_warning(data.php_settings)):
        summary.add_deploy_note(warning)
    mail = context.call_or_abort(read_mail_settings, data)
    if warning := describe_sender_problem(mail):
        summary.add_deploy_note(warning)


def create_site_accounts(data: Settings) -> None:
    """Add the operations that give each site a Unix account."""
    uids = {site.name: site.uid for site in data.sites}
    if data.has_several_sites:
        preflight.require_site_in_releases(data)
    survey.run_preflight_check(
        lambda states: [
            f"{node}: {problem}"
            for node, state in states.items()
            for problem in (site_services.find_account_problems(state, uids) if state else ())
        ],
        site_services.SiteServices(),
    )

    site_services.site_accounts(name="Apache: a Unix account for each site", uids=uids)

    account_migration.join_web_group(
        name="Apache: first site's new account reaches its files",
        root=data.volume_mount,
        app=data.site.app.name,
        prepend_script=manifest.PREPEND_SCRIPT_PATH,
    )


def remove_former_sites(data: Settings, removals: Removals) -> None:
    """Add the operations that save the sites which have left the settings, and take them off the node."""
    for name in host.loop(removals.sites):  # type: ignore[no-untyped-call]
        if data.repository is not None and name in removals.unsaved_sites:
            local_points.save_removed_site(
                name=f"Apache: last restore point of {name}",
                site=data.locate_further_site(name),
                nodes=context.list_run_names(),
                drops_mail=data.force,
                _if=context.is_first_node,
            )

        for _, part in host.loop(list_site_parts(name)):  # type: ignore[no-untyped-call]
            remove_part(name=f"Apache: {part.name} removed", part=part)
        summary.add_result_note(
            f"The site {name} is no longer served. Its data stays until you run {TaskHint('erase_site', site=name)}"
        )


def configure_site_php(data: Settings, sizes: Sizes, debian: int) -> None:
    """Add the operations that test and write the configuration of each site's PHP-FPM and mail."""
    site_files = [render_sites_slice(data, sizes)]
    for settings in context.iterate_sites():
        site_files += context.call_or_abort(render_site_files, settings, sizes)
        if settings.site.is_editable:
            site_files += render_editor_files(settings.site, get_program_rights("editor"))
        web_ini, _ = php.render_site_php_settings(settings)
        validation.validate_config(
            name=f"{settings.site.name_step('Apache')}: PHP accepts its settings",
            file=web_ini,
            trial=build_php_validator(debian, settings.php_version),
        )

        _try_settings(settings, web_ini)

    machine.managed_files(name="Apache: each site's PHP-FPM and mail", files=site_files)

    _block_outbound_connections()

    _start_editors()

    php_version.set_starting_versions(debian)


def start_site_php(data: Settings) -> None:
    """Add the operations that start each site's PHP-FPM, or load its new configuration without ending a request."""
    site_restarts.restart_running_masters(
        name="Apache: PHP-FPM restarts one node at a time",
        sites=[site.name for site in data.sites],
        nodes=context.list_run_names(),
        _if=context.is_first_node,
    )

    php_reload.reload_running_masters(name="Apache: each site's PHP-FPM reloads", labels=list(data.by_site))

    site_services.site_masters(name="Apache: each site's PHP-FPM runs")

    account_migration.share_files(
        name="Apache: first site's uploads and sessions stay usable",
        root=data.volume_mount,
        app=data.site.app.name,
        _if=context.is_first_node,
    )


def close_first_site(data: Settings) -> None:
    """Add the operations that give the first site's files to its account, and close them to other sites."""
    fences.fence_first_site(
        name="Apache: first site's files belong to its account",
        root=data.volume_mount,
        app=data.site.app.name,
        _if=context.is_first_node,
    )

    site_services.leave_web_group(name="Apache: first site has only its own group")


def start_health_php(data: Settings, debian: int) -> None:
    """Add the operations that make Debian's PHP-FPM run the health pages. In 0.7.0, it also ran an only site."""
    machine.managed_files(name="Apache: PHP settings", files=php.render_php_settings(debian))

    pools, drop_in = php.render_fpm_files(data, debian)
    validation.validate_config(name="Apache: PHP-FPM accepts its pools", file=pools, trial=build_fpm_validator(debian))

    machine.managed_files(name="Apache: PHP-FPM pools", files=[pools, drop_in])

    machine.unit(name="Apache: PHP-FPM runs", unit=manifest.get_fpm_unit(debian))

    php_reload.reload_running_masters(name="Apache: PHP-FPM reloads after its running requests", labels=[""])

    fpm.reload_fpm(name="Apache: PHP-FPM's configuration is active", debian=debian)


def activate_pending_changes(data: Settings) -> None:
    """Add the operations that reload each site's PHP-FPM and Apache, if earlier ones have changed what they read."""
    php_reload.reload_running_masters(name="Apache: each site's PHP-FPM reloads at last", labels=list(data.by_site))

    site_services.site_masters(name="Apache: each site's PHP-FPM has its final settings")

    reload_apache(name="Apache: no change is pending", health_port=data.health_port)


def remove_unused_blocks() -> None:
    """Add the operations that remove the rules of sites which are no longer staging, editable or quiet."""
    for settings in context.iterate_sites():
        site, step = settings.site, settings.site.name_step("Apache")
        if site.further_name and not site.staging_of:
            remove_part(name=f"{step}: no staging rules", part=staging.build_staging_part(site.name))
        if site.further_name and not site.is_editable:
            remove_part(name=f"{step}: code is read-only", part=Editor(site.name).part)
        if site.staging_of:
            remove_part(name=f"{step}: no quiet mode", part=quiet.OutboundBlock(site.account).part)

    remove_part(name="Apache: no block for its own account", part=quiet.OutboundBlock(APACHE_ACCOUNT).part)


def remove_unused_files(data: Settings) -> None:
    """Add the operation that removes the files of features that are off."""
    machine.remove_managed_files(name="Apache: unused files removed", paths=files.list_unused_files(data))


def _try_settings(data: Settings, file: machine.File) -> None:
    php_reload.try_php_settings(
        name=f"{data.site.name_step('Apache')}: pages work with PHP's settings",
        file=file,
        label=data.site_name,
        nodes=context.list_run_names(),
        check_paths=list_check_paths(data),
        _if=context.is_first_node,
    )


def _block_outbound_connections() -> None:
    """Add the operations that load the rules of staging and quiet sites, before their PHP runs."""
    for settings in context.iterate_sites():
        step = settings.site.name_step("Apache")
        machine.unit(name=f"{step}: outbound block stays current", unit=quiet.get_block(settings.site).timer)


def _start_editors() -> None:
    for settings in context.iterate_sites():
        if settings.site.is_editable:
            editor, step = Editor(settings.site_name), settings.site.name_step("Apache")
            machine.unit(name=f"{step}: wp-admin can save code", unit=editor.socket_unit)
