"""Install Drupal, or the application that the app setting names (§2.5 of the how-to).

Sets up the database, the release, the settings files and the site. Cron runs on the active node.
"""

import json
from typing import Any

from pyinfra.context import host

from webha.apache.fpm import create_state_folders
from webha.firewall.state import networks
from webha.galera import last_join
from webha.galera import operations as galera
from webha.ground.inventory import addressed_as
from webha.machine import operations as node
from webha.run import context, ending, survey
from webha.secrets.credentials import secret
from webha.site import fetching, installation, settings_files
from webha.site import operations as releases
from webha.site.decisions import foreign_data, open_installer, trusted_hosts
from webha.site.facts import Candidate, Drupal
from webha.site.feed import wished
from webha.site.manifest import CRON_SERVICE, CRON_TIMER, HEALTH_ACCOUNT, TWIG_CACHE, installer
from webha.site.release import wanted
from webha.site.state import Where
from webha_node.site.apps import APPS, DRUPAL
from webha_node.site.state_folders import TEMPORARY

if context.on_a_node():
    nodes = context.nodes()
    names = [member.name for member in nodes]
    data = context.settings()
    root, app = data.drupal_root, APPS[data.app]
    account: dict[str, Any] = {"root": root, "database": data.drupal_db, "user": data.drupal_db_user}
    location = Where(root, data.vip, data.drupal_db, data.drupal_db_user)
    password = context.or_stop(secret, "drupal_db_password")
    settings = {
        "database": data.drupal_db,
        "user": data.drupal_db_user,
        "password": password,
        "hash_salt": context.or_stop(secret, "drupal_hash_salt"),
        "trusted_hosts": trusted_hosts(
            addressed_as(nodes, data.vip, data.floating_ip, data.server_name), data.drupal_trusted_hosts
        ),
        "trusted_proxies": list(map(str, networks(data.trusted_proxies))),
        "twig_cache": TWIG_CACHE,
        "temporary": f"{root}/{TEMPORARY}",
        "server_name": data.server_name,
        "certified": data.https == "files",
    }

    # If the database was lost but the uploads remain, a new site is installed next to them only after confirmation.
    confirm = None if data.confirm == data.cluster_name or not data.drupal_install else data.cluster_name

    survey.preflight(
        lambda sites: foreign_data(sites, root, confirm, app.name),
        Drupal(),
        **account,
    )

    release, first_release = None, None
    if context.on_first():
        site_state = host.get_fact(Drupal, **account)
        debian = context.debian()
        has_code = (site_state is not None and site_state.code == "complete") or context.restores()
        uses_debian_package = app.package and not data.site_source and not has_code
        release = context.or_stop(
            fetching.chosen,
            wished(data, debian),
            debian,
            data.drupal_feed,
            has_code,
            host.get_fact(Candidate, package=app.package) if uses_debian_package else None,
        )
        if release is not None and site_state is not None and not has_code:
            first_release = context.or_stop(wanted, release, data.site_code != "volume")

        if warning := open_installer(site_state, data.drupal_install or data.site_source is not None):
            ending.say_at_end(warning)

    releases.placed(
        name="Drupal: release unpacked while a database joins",
        wanted=first_release,
        where=location,
        first=True,
        _if=[context.on_first, last_join.is_left_to_the_site],
    )

    galera.joined(name="Drupal: last database has joined", nodes=names, _if=last_join.is_joining_here)

    galera.whole(name="Drupal: all databases in one cluster", nodes=names, _if=last_join.is_left_to_the_site)

    galera.account(name="Drupal: health page's database account", **HEALTH_ACCOUNT, _if=context.on_first)

    installation.database(
        name="Drupal: database and user",
        **account,
        password=password,
        _if=context.on_first,
    )

    releases.placed(name="Drupal: release unpacked", wanted=first_release, where=location, first=True, _if=context.on_first)

    releases.begun(
        name="Drupal: release active on the first node",
        wanted=first_release,
        nodes=names,
        where=location,
        named=release,
        version=data.drupal_version if app is DRUPAL else None,
        wait=False,  # the other nodes unpack the release while the installer runs
        _if=context.on_first,
    )

    installation.writable_directories(
        name="Drupal: writable folders",
        paths=tuple(f"{root}/{folder}" for folder in app.writable),
        _if=context.on_first,
    )

    create_state_folders(name="Drupal: folders for sessions and temporary files", root=root, _if=context.on_first)

    node.placed(
        name="Drupal: scripts and cron",
        files=settings_files.programs(
            app, root, data.vip, data.drupal_cron_minutes, settings_files.site_url(data.server_name, data.https)
        ),
    )

    if app is DRUPAL:
        installation.local_cache(name="Drupal: local template cache", path=TWIG_CACHE)

    installation.site(
        name="Drupal: site settings and installation",
        **account,
        settings=settings_files.settings(app, root, settings),
        closed_settings=settings_files.settings(app, root, settings, closed=True),
        values=settings_files.values(app, root, settings),
        looked_for=settings_files.looked_for(app, root),
        installer=installer(app),
        configuration=json.dumps(
            {
                "root": root,
                "host": data.vip,
                "profile": data.drupal_profile,
                "site_name": data.drupal_site_name,
                "mail": data.drupal_admin_mail,
                "admin": data.drupal_admin,
                "password": context.or_stop(secret, "drupal_admin_password"),
            }
        ),
        install=data.drupal_install and app.tables,
        confirm=confirm,
        _if=context.on_first,
    )

    releases.followed(name="Drupal: release active on all nodes", wanted=first_release, nodes=names, _if=context.on_first)

    installation.password_alone(
        name="Drupal: old database password revoked",
        **account,
        password=password,
        _if=context.on_first,
    )

    node.unit(name="Drupal: cron timer", unit=CRON_TIMER, starts=(CRON_SERVICE,))
