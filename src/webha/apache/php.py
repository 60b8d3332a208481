"""Render PHP's settings, the PHP-FPM pools and the script that runs before each request."""

from collections.abc import Mapping
from typing import Any

from webha.apache import limits, manifest, page_cache, quiet
from webha.apache.editor import Editor
from webha.apache.site_php import build_site_php
from webha.ground import render
from webha.ground.manifest import get_drop_in_path
from webha.ground.php_versions import PHP_VERSIONS
from webha.machine.logs import build_tmpfiles_command
from webha.machine.operations import File
from webha.machine.site_limits import count_requests_per_process
from webha.machine.sizing import Sizes
from webha.settings.schema import Settings
from webha.site.manifest import get_notices_files
from webha_node.failover import stall_probe
from webha_node.monitor import notices
from webha_node.monitor.traffic.recorder import APACHE_LOG_DIR, PHP_SLOW_LOG
from webha_node.monitor.traffic.tally import SLOW_SECONDS
from webha_node.monitor.watch.checks import get_overload_marker
from webha_node.site import layout, state_folders
from webha_node.site.apps import DRUPAL
from webha_node.site.webroot import get_document_root
from webha_node.web.account import Account
from webha_node.web.apache import CACHE_BYPASS_COOKIE
from webha_node.web.fpm import HEALTH_SOCKET

# Limits for web requests that would break the installer, updates and drush.
_WEB_ONLY_SETTINGS = ("memory_limit", "open_basedir", "disable_functions", "auto_prepend_file", "auto_append_file")


def render_php_settings(debian: int) -> tuple[File, File]:
    """Return the additions to Debian's php.ini, for web requests and for the command line. Each site adds its own."""
    web, cli = _render_ini_texts({})
    return File(manifest.get_php_ini_path(debian), web), File(manifest.get_cli_ini_path(debian), cli)


def render_site_php_settings(data: Settings) -> tuple[File, File]:
    """Return the php.ini additions of a site, for web requests and for the command line."""
    web, cli = _render_ini_texts(_collect_ini_values(data))
    folder, owner = data.site.account.config_dir, f"root:{data.site.account.user}"
    return File(f"{folder}/web/webha.ini", web, "640", owner), File(f"{folder}/cli/webha.ini", cli, "640", owner)


def _collect_ini_values(data: Settings) -> dict[str, Any]:
    site = data.site
    values = {
        # Symfony Mailer refuses a command without -t.
        "sendmail_path": f"{manifest.get_site_file(manifest.SENDMAIL_PATH, site.account)} -t",
        "session.save_path": f"{site.root}/{state_folders.SESSIONS_DIR}",
        "user_ini.filename": "",  # as under mod_php, ignore .user.ini files in the code or the uploads
        **data.php_settings,
        **({"sendmail_path": f"{quiet.get_block(site).sendmail} -t"} if site.is_quiet else {}),
    }
    if values.get("open_basedir"):
        php, state_dir = build_site_php(data), f"{site.root}/{state_folders.STATE_DIR}"
        required_paths: tuple[str, ...] = (php.prepend_script, php.publish_script, php.runtime_dir, state_dir)
        required_paths += (*get_notices_files(site.name), str(notices.NOTICES_DIR), "/proc/loadavg")
        if site.is_editable:
            required_paths += (Editor(site.name).script, str(layout.get_working_copy_stamp(site.root)))
        if store := page_cache.build_page_store(data):
            required_paths += (store.folder, store.stall_marker, *store.pid_files, *store.settings_files)
        values["open_basedir"] = ":".join((str(values["open_basedir"]), *required_paths))
    return values


def _render_ini_texts(values: Mapping[str, Any]) -> tuple[str, str]:
    cli_values = {name: value for name, value in values.items() if name not in _WEB_ONLY_SETTINGS}
    return render.render("apache/php.ini.j2", settings=values), render.render(
        "apache/commands.ini.j2", settings=cli_values
    )


def render_prepend_script(data: Settings, sizes: Sizes) -> File:
    """Return the script that limits the wait for a PHP worker and labels 503 responses."""
    php = build_site_php(data)
    text = render.render(
        "apache/prepend.php.j2",
        php=php,
        overload_marker=str(get_overload_marker(data.site_name)),
        queue=max(sizes.apache_processes * count_requests_per_process(data) * 9 // 10, sizes.php_workers + 32),
        check_cookie=CACHE_BYPASS_COOKIE,
        workers=sizes.php_workers,
        cores=sizes.cores,
        overdue_seconds=limits.choose_overdue_seconds(data.php_settings),
        cache_seconds=data.page_cache_lifetime,
        store=page_cache.build_page_store(data),
        lookup_renders=sizes.lookup_renders,
        marker=page_cache.MARKER_HEADER,
        header_rule_pattern=page_cache.HEADER_RULE_PATTERN,
        stall_socket=str(stall_probe.SOCKET_PATH),
        stall_microseconds=round(stall_probe.STALL_SECONDS * 1e6),
        editor=Editor(data.site_name).script if data.site.is_editable else None,
        shared=f"{get_document_root(data.site.root)}/{data.site.app.shared}",
    )
    return File(php.prepend_script, text)


def render_publish_script(data: Settings) -> File:
    """Return the script that makes an upload with a mode such as 0600 readable when Apache fails to serve it."""
    text = render.render("apache/publish-upload.php.j2", webroot=str(get_document_root(data.site.root)))
    return File(build_site_php(data).publish_script, text)


def render_notices_files(data: Settings) -> list[File]:
    """Return the code with which WordPress or Drupal tells its administrators about the cluster's problems."""
    (script, services), app = get_notices_files(data.site_name), data.site.app
    text = render.render(
        "site/notices.php.j2", family=app.family, notices_path=str(notices.get_notices_path(data.site_name))
    )
    files = [File(services, render.render("drupal/notices.yml.j2"))] if app is DRUPAL else []
    return [*files, File(script, text)] if app.program else []


def render_php_command(account: Account) -> File:
    """Return the script that the site's cron and tools run as ``php``."""
    text = render.render("apache/php.sh.j2", account=account, versions=PHP_VERSIONS)
    return File(f"{account.bin_dir}/php", text, mode="755")


def render_site_pools(data: Settings, sizes: Sizes) -> str:
    """Return the configuration of the site's own PHP-FPM."""
    return render.render(
        "apache/site-fpm.conf.j2",
        php=build_site_php(data),
        sizes=sizes,
        slow_log=data.site.get_path(str(APACHE_LOG_DIR / PHP_SLOW_LOG)),
        slow_seconds=SLOW_SECONDS,
        store=page_cache.build_page_store(data),
        overdue_seconds=limits.choose_overdue_seconds(data.php_settings),
    )


def render_fpm_files(data: Settings, debian: int) -> tuple[File, File]:
    """Return the pool in which Debian's PHP-FPM runs the health pages, and its systemd drop-in."""
    pools = render.render("apache/fpm-pools.conf.j2", socket=HEALTH_SOCKET, has_check_pages=bool(data.shared_sites))
    unit = render.render("apache/fpm.service.conf.j2", create_folders=build_tmpfiles_command(manifest.TMPFILES))
    return File(manifest.get_fpm_pools_path(debian), pools), File(get_drop_in_path(manifest.get_fpm_unit(debian)), unit)


def render_versioned_php_files(data: Settings, debian: int) -> tuple[File, ...]:
    """Return the files whose paths contain the PHP version, for an upgrade to this Debian release."""
    return *render_php_settings(debian), *render_fpm_files(data, debian)
