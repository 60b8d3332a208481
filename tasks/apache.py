"""Install and configure Apache and PHP (§2.2 of the how-to).

Sets up the site's virtual host, and a second one on the loopback interface for health checks. Pacemaker starts Apache.
With further_sites, each site gets its own virtual host, Unix account and PHP-FPM.
"""

from pyinfra.context import host

from webha.apache import files, fpm, limits, manifest, php, virtual_hosts
from webha.apache import operations as apache
from webha.apache.mail import render_mail_files
from webha.apache.tier import announce_upgrade, read_web_tier
from webha.apache.validation import TLS_VALIDATOR, build_php_validator
from webha.cluster.facts import Cluster
from webha.deployment import run as deployment
from webha.galera.facts import GALERA_CONF_PATH
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.machine import validation
from webha.machine.logs import log_directories
from webha.machine.resources import read_sizes
from webha.machine.sizing import describe_sizes
from webha.object_cache.manifest import SERVER_PACKAGES
from webha.object_cache.operations import cache_servers, render_cache_unit
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.proxy.manifest import PROXY_PART
from webha.reset.operations import remove_part
from webha.run import context, summary, survey
from webha.secrets.certificates import parse_pem_certificates
from webha.secrets.decisions import describe_missing_issuer
from webha.secrets.mail import describe_sender_problem, read_mail_settings
from webha.site import preflight, writable_folders
from webha.upkeep import operations as upkeep
from webha.upkeep.decisions import find_active_nodes, find_out_of_service_nodes, sort_nodes_for_update
from webha.web_tier import proxy_steps
from webha.web_tier import steps as php_steps

if context.is_cluster_node():
    nodes = deployment.start_step("apache")
    names = [member.name for member in nodes]
    data = context.get_settings()
    debian = context.get_debian_release()

    for settings in context.iterate_sites():
        preflight.require_same_application(settings)

    tier = read_web_tier(data)
    if tier.is_upgrade and context.is_first_node():
        announce_upgrade(data, tier)
    sizes = read_sizes(data, GALERA_CONF_PATH)
    summary.report_sizes(host.name, f"{tier.handler}, {describe_sizes(sizes, is_fpm=tier.is_fpm)}")

    if data.has_php_proxy or tier.has_unused_proxy:
        unshared = [name for name, settings in data.by_site.items() if not settings.render_on_all_nodes]
        proxy_steps.render_on_active_node("Apache", [*unshared, *tier.removed_sites])

    machine.packages(
        name="Apache: packages",
        names=get_packages_by_layer(data, tier.get_handler_to_install(host.name))["apache"],
    )

    log_directories(name="Apache: log folder", path=manifest.TMPFILES, task="apache", folders=manifest.TMPFILES_DIRS)

    certificate = files.load_site_certificate(data)
    custom_chain = parse_pem_certificates(certificate) if certificate and data.https == "files" else []
    if context.is_first_node() and (warning := describe_missing_issuer(custom_chain)):
        summary.add_deploy_note(warning)
    if context.is_first_node() and (warning := limits.upload_limit_warning(data.php_settings)):
        summary.add_deploy_note(warning)
    status_password = files.render_status_password(data) if data.status_page else None
    web_php_ini, cli_php_ini = php.render_php_settings(data, debian, is_fpm=tier.is_fpm)
    mail = context.call_or_abort(read_mail_settings, data)
    if warning := describe_sender_problem(mail):
        summary.add_deploy_note(warning)

    validation.validate_config(
        name="Apache: PHP accepts its settings", file=web_php_ini, trial=build_php_validator(debian)
    )

    if data.has_site_accounts:
        php_steps.start_site_services(data, tier, sizes, debian)
    else:
        fpm.create_state_folders(
            name="Apache: sessions folder on the volume", root=data.site.root, _if=context.is_first_node
        )

        machine.managed_files(
            name="Apache: PHP settings, health page, resource agent",
            files=[
                *render_mail_files(mail),
                web_php_ini,
                cli_php_ini,
                php.render_prepend_script(data, tier, sizes),
                *files.render_failover_files(data),
            ],
        )

    if not data.site_mail_user:
        machine.remove_managed_files(name="Apache: unused mail password removed", paths=(manifest.MAIL_PASSWORD_PATH,))

    if tier.is_fpm and not data.has_site_accounts:
        php_steps.run_debian_fpm(data, sizes, debian)

    if data.has_php_proxy:
        proxy_steps.run_proxy(data, nodes, sizes)

    if certificate:
        certificate_file = machine.File(manifest.SITE_CERTIFICATE_PATH, certificate, mode="600")

        validation.validate_config(
            name="Apache: OpenSSL accepts the site's certificate", file=certificate_file, trial=TLS_VALIDATOR
        )

        machine.managed_files(name="Apache: site's key and certificate", files=[certificate_file])

    if status_password:
        machine.managed_files(name="Apache: status page's password", files=[status_password])

    for settings in context.iterate_sites():
        site = settings.site
        apache.webroot(name=f"{site.name_step('Apache')}: web root", docroot=site.root)

        writable_folders.unlink_removed_folders(
            name=f"{site.name_step('Apache')}: removed writable folders unlinked",
            folders=site.writable_folders,
            root=site.root,
        )

    configuration = virtual_hosts.build_sites_arguments(
        data, nodes, tier, sizes, debian=debian, custom_chain=custom_chain
    )

    # Changing the MPM needs a restart, so the nodes leave service one at a time, the active node last.
    if tier.to_switch:
        peers = survey.query_all_nodes(Cluster())
        switch_order = sort_nodes_for_update(tier.to_switch, find_out_of_service_nodes(peers), find_active_nodes(peers))

        if tier.is_fpm:
            apache.sites(name="Apache: the new handler's configuration is valid", **configuration, check_only=True)

        machine.managed_files(name="Apache: programs on the nodes", files=build_program_files(nodes))

        for name, is_here in context.iterate_node_turns(switch_order):
            step = f"Apache: {name} switches to {tier.handler}"

            fpm.handler_switch_marker(name=f"{step}: begin", present=True, _if=is_here)

            upkeep.take_out_of_service(name=f"{step}: leave", node=name, nodes=names, reason="PHP switch", _if=is_here)

            machine.packages(
                name=f"{step}: install", names=get_packages_by_layer(data, tier.handler)["apache"], _if=is_here
            )

            apache.sites(name=f"{step}: configure", **configuration, _if=is_here)

            upkeep.return_to_service(name=f"{step}: return", node=name, nodes=names, _if=is_here)

            fpm.handler_switch_marker(name=f"{step}: end", present=False, _if=is_here)

    apache.sites(name="Apache: virtual hosts and modules", **configuration)

    # This fixes the how-to's second error, where both systemd and Pacemaker manage Apache. Afterwards the systemd unit
    # only serves to reload the Apache that Pacemaker runs.
    apache.hand_over_to_pacemaker(name="Apache: managed by Pacemaker, not systemd", health_port=data.health_port)

    apache.reload_apache(name="Apache: current configuration is active", health_port=data.health_port)

    if tier.has_unused_proxy:
        remove_part(name="Apache: unused PHP proxy removed", part=PROXY_PART)

    if data.cached_sites:
        machine.packages(name="Apache: object cache's server", names=SERVER_PACKAGES[debian])

        machine.managed_files(
            name="Apache: object cache's units",
            files=[
                render_cache_unit(
                    cached.site,
                    sizes.object_cache_mb[cached.site_name],
                    is_shared=cached.render_on_all_nodes and data.has_site_accounts,
                )
                for cached in data.cached_sites
            ],
        )

        cache_servers(
            name="Apache: object caches run", sites=list(sizes.object_cache_mb), package=SERVER_PACKAGES[debian]
        )

    if data.has_site_accounts:
        php_steps.finish_site_services(data, sizes, debian)

    # The nodes link these folders only now that Apache protects them.
    machine.managed_files(
        name="Apache: list of writable folders",
        files=[writable_folders.render_folder_list(site.writable_folders, site.root) for site in data.sites],
    )

    if data.https == "acme":
        acme_unit = build_daemon_unit(
            manifest.ACME_UNIT,
            "acme",
            task="apache",
            description="Order, renew and distribute the site's certificate",
            docroot=data.volume_mount,
        )

        machine.managed_files(name="Apache: ACME service files", files=[*build_program_files(nodes), acme_unit])

        machine.daemon(name="Apache: ACME service", unit=manifest.ACME_UNIT, program="acme")
    else:
        remove_part(name="Apache: unused ACME service removed", part=manifest.ACME_PART)

    if not tier.is_fpm:
        fpm.stop_fpm(name="Apache: unused PHP-FPM stopped", debian=debian)

    machine.remove_managed_files(
        name="Apache: unused files removed", paths=files.list_unused_files(data, debian, is_fpm=tier.is_fpm)
    )
