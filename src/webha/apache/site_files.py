"""The files that a site needs on every node in order to run under its own account."""

import json
from dataclasses import asdict
from posixpath import dirname

from webha.apache import manifest, page_cache, php, quiet, staging
from webha.apache.mail import render_mail_files
from webha.apache.site_php import build_site_php
from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, Component
from webha.ground.php_versions import PHP_VERSIONS
from webha.ground.ports import STORAGE_PORTS
from webha.machine.logs import build_tmpfiles_command
from webha.machine.operations import File
from webha.machine.site_limits import choose_site_limits
from webha.machine.sizing import Sizes
from webha.secrets.mail import read_mail_settings
from webha.settings.schema import Settings
from webha.site.manifest import GATE_PATHS, TWIG_CACHE
from webha_node.site import layout, page_store, writable
from webha_node.site.model import DESCRIPTION_FILE, Site
from webha_node.system.sites import CONFIG_DIR, FIRST_SITE, add_label
from webha_node.web import fpm, sandbox
from webha_node.web.account import SITES_SLICE, Account

_TMPFILES = "/etc/tmpfiles.d/webha-site.conf"
_SESSION_CLEANUP = f"{UNIT_DIR}/phpsessionclean.service.d/webha.conf"


def render_site_files(data: Settings, sizes: Sizes) -> list[File]:
    """Return a site's PHP-FPM with its settings, and its mail command. Raises ValueError."""
    limits = choose_site_limits(data, sizes)
    site, sizes = data.site, sizes.for_site(data.site_name)
    label, folder, tmpfiles = site.name, site.account.config_dir, add_label(_TMPFILES, site.name)
    site_php = build_site_php(data)
    unit = render.render(
        "apache/site-fpm.service.j2",
        label=label,
        account=site.account,
        sandbox=sandbox,
        launcher=folder / fpm.LAUNCHER_FILE,
        create_folders=build_tmpfiles_command(tmpfiles),
        block_outbound=quiet.get_block(site).script if site.staging_of else None,
    )
    directories = render.render(
        "apache/site-tmpfiles.conf.j2",
        user=site.account.user,
        local_dir=layout.get_local_dir(site.root),
        runtime=site_php.runtime_dir,
        twig_cache=add_label(TWIG_CACHE, label),
        temporary_dir=site.account.temporary_dir,
        store=page_cache.build_page_store(data),
        gates=[add_label(path, label) for path in GATE_PATHS],
    )
    session_cleanup = render.render(
        "apache/site-sessions.conf.j2",
        vip=site.vip,
        bin_dir=site.account.bin_dir,
        run_as=" ".join(site.account.switch_user),
    )
    launcher = render.render("apache/site-fpm.sh.j2", account=site.account, versions=PHP_VERSIONS)
    return [
        *php.render_site_php_settings(data),
        php.render_prepend_script(data, sizes),
        php.render_publish_script(data),
        *php.render_notices_files(data),
        *(staging.render_staging_files(site) if site.staging_of else render_mail_files(read_mail_settings(data), data)),
        *quiet.render_quiet_files(site),
        File(f"{folder}/fpm.conf", php.render_site_pools(data, sizes)),
        File(f"{folder}/{fpm.LAUNCHER_FILE}", launcher, mode="755"),
        php.render_php_command(site.account),
        File(tmpfiles, directories),
        File(add_label(_SESSION_CLEANUP, label), session_cleanup),
        File(f"{UNIT_DIR}/{site.account.slice}", render.render("apache/site.slice.j2", site=site, limits=limits)),
        File(f"{UNIT_DIR}/{site_php.own_unit}", unit),
    ]


def render_sites_slice(data: Settings, sizes: Sizes) -> File:
    """Return the slice that limits all sites together."""
    text = render.render("apache/sites.slice.j2", megabytes=sizes.sites_mb, ports=(*STORAGE_PORTS, data.health_port))
    return File(f"{UNIT_DIR}/{SITES_SLICE}", text)


def render_site_description(data: Settings) -> File:
    """Return the file from which the node programs learn of a further site."""
    site = Site(**data.site.storage, vip=data.site_address, hosts=data.site.hosts)
    content = {"": f"{MANAGED_HEADER} (tasks/drupal.py)", "site": asdict(site)}
    return File(f"{data.site.account.config_dir}/{DESCRIPTION_FILE}", f"{json.dumps(content, indent=1)}\n")


def build_site_part(name: str) -> Component:
    """Return what the Apache step installs for a site. Its account is not part of it."""
    apache_files = manifest.list_config_paths("sites", add_label("webha", name))
    apache_files += manifest.list_config_paths("conf", add_label(manifest.PROTECTION_CONF, name))
    labelled = (
        manifest.INSTALLER_HTPASSWD_PATH,
        _TMPFILES,
        _SESSION_CLEANUP,
        manifest.PHP_RUNTIME_DIR,
        TWIG_CACHE,
        str(page_store.FOLDER),
        str(writable.CONFIG_PATH),
        *GATE_PATHS,
    )
    return Component(
        f"PHP-FPM and virtual hosts of the site {name}",
        # The configuration directory comes last, because it tells the next run that something is left.
        files=(
            *apache_files,
            *(add_label(path, name) for path in labelled),
            str(Account(name).temporary_dir),
            str(Account(name).config_dir),
        ),
        units=(add_label(fpm.SITE_UNIT, name),),
        companions=(Account(name).slice, *([SITES_SLICE] if name == FIRST_SITE else [])),
        stop=f"systemctl stop {Account(name).slice} || :",
        folders=(str(CONFIG_DIR), dirname(_SESSION_CLEANUP)),
    )
