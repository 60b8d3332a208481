"""§2.2 Apache: packages, the site's vhost, and a loopback vhost for the cluster's eyes. Pacemaker starts it."""

from webha.apache import limits, php
from webha.apache import operations as apache
from webha.apache.facts import PID
from webha.apache.manifest import (
    APACHE_DROP_IN,
    CERTIFICATE,
    HEALTH,
    LOGS,
    PROTECTION,
    STATUS_USERS,
    TMPFILES,
)
from webha.apache.owner_rules import add_auth_merging
from webha.apache.state import AGENT, modules, own_rules
from webha.apache.trial import TLS
from webha.apache.trial import php as php_of
from webha.firewall.state import networks
from webha.ground.inventory import addressed_as, certified_for, network_of
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine import packages, trial
from webha.machine.logs import logs
from webha.run import context, ending
from webha.secrets import certificates, keys, status_page
from webha.secrets.decisions import without_signer
from webha.site import preflight
from webha_node.page import live
from webha_node.site.apps import APPS
from webha_node.site.webroot import link

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    preflight.same_application(data)

    node.packages(name="Apache: packages", names=packages.of_layers(data)["apache"])

    logs(name="Apache: log folder", path=TMPFILES, task="apache", folders=LOGS)

    certificate = context.or_stop(
        keys.site,
        data.https,
        data.cluster_name,
        certified_for(data.server_name, data.vip, data.floating_ip),
        data.https_certificate,
        data.https_key,
    )
    theirs = certificates.read(certificate) if certificate and data.https == "files" else []
    redirected = theirs[0].patterns if theirs else ()  # whoever comes to port 80 under one of these is sent to 443
    if context.on_first():
        for warning in filter(None, (without_signer(theirs), limits.useless(data.php_settings))):
            ending.say_at_end(warning)

    users = context.or_stop(status_page.htpasswd, data.https) if data.status_page else ""

    rules = context.or_stop(own_rules, data.apache_rules)

    settings, commands = context.or_stop(php.settings, data, context.debian())

    trial.taken(name="Apache: PHP accepts its settings", file=settings, trial=php_of(context.debian()))

    node.placed(
        name="Apache: PHP settings, health page, resource agent",
        files=[
            settings,
            commands,
            node.File(AGENT, render("apache/agent.sh.j2"), mode="755"),
            node.File(f"{HEALTH}/index.php", render("apache/health.php.j2", drupal_root=data.drupal_root)),
            node.File(APACHE_DROP_IN, render("apache/apache2.service.conf.j2", pid=PID)),
        ],
    )

    if certificate:
        pair = node.File(CERTIFICATE, certificate, mode="600")

        trial.taken(name="Apache: OpenSSL accepts the site's certificate", file=pair, trial=TLS)

        node.placed(name="Apache: site's key and certificate", files=[pair])

    if users:
        node.placed(
            name="Apache: status page's password",
            files=[node.File(STATUS_USERS, users, mode="640", owner="root:www-data")],
        )

    apache.webroot(name="Apache: web root", docroot=data.drupal_root)

    apache.sites(
        name="Apache: virtual hosts and modules",
        contents={
            "webha": render(
                "apache/webha.conf.j2",
                server_name=data.server_name,
                aliases=addressed_as(nodes, data.vip, data.floating_ip, data.server_name),
                webroot=link(),
                shared=APPS[data.app].shared,
                app=data.app,
                title=APPS[data.app].title,
                site=data.cluster_name,
                network=network_of(nodes, data.vip_netmask),
                certificate=CERTIFICATE if certificate else None,
                redirected=redirected,
                trusted_proxies=list(map(str, networks(data.trusted_proxies))),
                rules=add_auth_merging(rules, str(link()), APPS[data.app].uploads_url),
                hsts=context.or_stop(keys.lasting, data.https, data.https_hsts),
                status_page=live.FILE if users else None,
                status_users=STATUS_USERS,
            ),
            "webha-health": render("apache/webha-health.conf.j2", health_port=data.health_port, health_root=HEALTH),
        },
        protections={
            PROTECTION: render(
                "apache/webha-protection.conf.j2",
                docroots=(link(), data.drupal_root),
                app=data.app,
                folders=APPS[data.app].folders,
                # A site of somebody's that comes in needs no installer either.
                installed=data.drupal_install or data.site_source is not None,
            ),
        },
        modules=modules(data.apache_modules, context.debian(), encrypted=bool(certificate)),
        health_port=data.health_port,
    )

    # The document's second error: two owners of one server. systemd's unit becomes a way to reload Pacemaker's.
    apache.handed_over(name="Apache: managed by Pacemaker, not systemd", health_port=data.health_port)

    apache.configuration_in_force(name="Apache: current configuration is active", health_port=data.health_port)

    if not certificate:
        node.removed(name="Apache: unused key and certificate removed", paths=(CERTIFICATE,))

    if not users:
        node.removed(name="Apache: status page disabled", paths=(STATUS_USERS,))
