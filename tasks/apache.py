"""Install and configure Apache and PHP (§2.2 of the how-to).

Sets up the site's virtual host, and a second one on the loopback interface for health checks. Pacemaker starts Apache.
"""

from typing import Any

from pyinfra.context import host

from webha.apache import fpm, limits, manifest, php, virtual_hosts
from webha.apache import operations as apache
from webha.apache.facts import PID
from webha.apache.state import AGENT, modules, own_rules
from webha.apache.tier import read_web_tier
from webha.apache.trial import TLS, build_fpm_trial
from webha.apache.trial import php as php_of
from webha.cluster.facts import Cluster
from webha.galera.facts import CONFIGURATION
from webha.ground.inventory import certified_for
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine import packages, trial
from webha.machine.logs import logs
from webha.machine.resources import read_sizes
from webha.machine.sizing import describe_sizes
from webha.programs.values import files
from webha.run import context, ending, survey
from webha.secrets import certificates, keys, status_page
from webha.secrets.decisions import without_signer
from webha.site import preflight
from webha.upkeep import decisions as turns
from webha.upkeep import operations as upkeep

if context.on_a_node():
    nodes = context.nodes()
    names = [member.name for member in nodes]
    data = context.settings()
    debian = context.debian()

    preflight.same_application(data)

    tier = read_web_tier(data)
    sizes = read_sizes(data, CONFIGURATION)
    ending.report_sizes(host.name, f"{tier.handler}, {describe_sizes(sizes, is_fpm=tier.is_fpm)}")

    node.packages(
        name="Apache: packages", names=packages.of_layers(data, tier.get_handler_to_install(host.name))["apache"]
    )

    logs(name="Apache: log folder", path=manifest.TMPFILES, task="apache", folders=manifest.LOGS)

    certificate = context.or_stop(
        keys.site,
        data.https,
        data.cluster_name,
        certified_for(data.server_name, data.vip, data.floating_ip),
        data.https_certificate,
        data.https_key,
    )
    custom_certificates = certificates.read(certificate) if certificate and data.https == "files" else []
    if context.on_first():
        for warning in filter(None, (without_signer(custom_certificates), limits.useless(data.php_settings))):
            ending.say_at_end(warning)

    status_htpasswd = context.or_stop(status_page.htpasswd, data.https) if data.status_page else ""

    web_php_ini, cli_php_ini = context.or_stop(lambda: php.settings(data, debian, is_fpm=tier.is_fpm))

    trial.taken(name="Apache: PHP accepts its settings", file=web_php_ini, trial=php_of(debian))

    fpm.create_state_folders(name="Apache: sessions folder on the volume", root=data.drupal_root, _if=context.on_first)

    node.placed(
        name="Apache: PHP settings, health page, resource agent",
        files=[
            web_php_ini,
            cli_php_ini,
            php.render_prepend(data, tier, sizes),
            node.File(AGENT, render("apache/agent.sh.j2"), mode="755"),
            node.File(f"{manifest.HEALTH}/index.php", render("apache/health.php.j2", drupal_root=data.drupal_root)),
            node.File(manifest.APACHE_DROP_IN, render("apache/apache2.service.conf.j2", pid=PID)),
        ],
    )

    if tier.is_fpm:
        pools, drop_in = php.render_fpm_files(data, debian, sizes)

        trial.taken(name="Apache: PHP-FPM accepts its pools", file=pools, trial=build_fpm_trial(debian))

        node.placed(name="Apache: PHP-FPM pools", files=[pools, drop_in])

        node.unit(name="Apache: PHP-FPM runs", unit=manifest.get_fpm_unit(debian))

        fpm.reload_fpm(name="Apache: PHP-FPM's configuration is active", debian=debian)

    if certificate:
        certificate_file = node.File(manifest.CERTIFICATE, certificate, mode="600")

        trial.taken(name="Apache: OpenSSL accepts the site's certificate", file=certificate_file, trial=TLS)

        node.placed(name="Apache: site's key and certificate", files=[certificate_file])

    if status_htpasswd:
        node.placed(
            name="Apache: status page's password",
            files=[node.File(manifest.STATUS_USERS, status_htpasswd, mode="640", owner="root:www-data")],
        )

    apache.webroot(name="Apache: web root", docroot=data.drupal_root)

    configuration: dict[str, Any] = {
        "contents": virtual_hosts.render_sites(
            data,
            nodes,
            tier,
            rules=context.or_stop(own_rules, data.apache_rules),
            redirected=custom_certificates[0].patterns if custom_certificates else (),
            hsts=context.or_stop(keys.lasting, data.https, data.https_hsts),
        ),
        "protections": virtual_hosts.render_server_configuration(data, tier, sizes),
        "modules": modules(
            data.apache_modules,
            debian,
            encrypted=bool(certificate),
            fpm=tier.is_fpm,
            cached=tier.cache_seconds > 0,
            proxied=bool(data.trusted_proxies),
        ),
        "health_port": data.health_port,
    }

    # Changing the MPM needs a restart, so the nodes leave service one at a time, the active node last.
    if tier.to_switch:
        peers = survey.of_all(Cluster())

        if tier.is_fpm:
            apache.sites(name="Apache: the new handler's configuration is valid", **configuration, check_only=True)

        node.placed(name="Apache: programs on the nodes", files=files(nodes))

        for name, is_here in context.one_by_one(
            turns.order(tier.to_switch, turns.out_of_service(peers), turns.holders(peers))
        ):
            step = f"Apache: {name} switches to {tier.handler}"

            fpm.mark_switch(name=f"{step}: begin", present=True, _if=is_here)

            upkeep.out_of_service(name=f"{step}: leave", node=name, nodes=names, reason="PHP switch", _if=is_here)

            node.packages(name=f"{step}: install", names=packages.of_layers(data, tier.handler)["apache"], _if=is_here)

            apache.sites(name=f"{step}: configure", **configuration, _if=is_here)

            upkeep.in_service(name=f"{step}: return", node=name, nodes=names, _if=is_here)

            fpm.mark_switch(name=f"{step}: end", present=False, _if=is_here)

    apache.sites(name="Apache: virtual hosts and modules", **configuration)

    # This fixes the how-to's second error, where both systemd and Pacemaker manage Apache. Afterwards the systemd unit
    # only serves to reload the Apache that Pacemaker runs.
    apache.handed_over(name="Apache: managed by Pacemaker, not systemd", health_port=data.health_port)

    apache.configuration_in_force(name="Apache: current configuration is active", health_port=data.health_port)

    if not tier.is_fpm:
        fpm.stop_fpm(name="Apache: unused PHP-FPM stopped", debian=debian)

    node.removed(
        name="Apache: unused files removed",
        paths=(
            *((manifest.php_settings(debian),) if tier.is_fpm else manifest.list_fpm_files(debian)),
            *(() if certificate else (manifest.CERTIFICATE,)),
            *(() if status_htpasswd else (manifest.STATUS_USERS,)),
        ),
    )
