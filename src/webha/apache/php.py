"""Render PHP's settings, the PHP-FPM pools and the script that runs before each request."""

from webha.apache import limits, manifest
from webha.apache.handler import WebTier
from webha.apache.state import mail
from webha.ground import render
from webha.ground.manifest import drop_in
from webha.machine.logs import creating
from webha.machine.operations import File
from webha.machine.sizing import Sizes
from webha.settings.schema import Settings
from webha_node.site import fpm, state_folders
from webha_node.site.apps import APPS
from webha_node.site.webroot import link
from webha_node.watch.looks import OVERLOAD_MARKER

# Limits for web requests that would break the installer, updates and drush.
_WEB_ONLY = ("memory_limit", "open_basedir", "disable_functions", "auto_prepend_file", "auto_append_file")
# The maximum time that a request waits for a worker. Under mod_php a health check can wait just as long, and the
# readiness check allows it 8 s.
_FPM_WAIT_SECONDS, _MOD_PHP_WAIT_SECONDS = 5, 3


def settings(data: Settings, debian: int, *, is_fpm: bool = False) -> tuple[File, File]:
    """Return the php.ini additions for web requests and for the command line.

    Raises ValueError if the sender's mail address is unusable.
    """
    values = {
        **mail(data.site_mail_relay, data.drupal_admin_mail),
        "session.save_path": f"{data.drupal_root}/{state_folders.SESSIONS}",
        "user_ini.filename": "",  # as under mod_php, ignore .user.ini files in the code or the uploads
        **data.php_settings,
    }
    if values.get("open_basedir"):
        required_paths = (manifest.PREPEND, manifest.RUNTIME, f"{data.drupal_root}/{state_folders.FOLDER}")
        values["open_basedir"] = ":".join((str(values["open_basedir"]), *required_paths))
    cli_values = {name: value for name, value in values.items() if name not in _WEB_ONLY}
    return (
        File(manifest.php_settings(debian, fpm=is_fpm), render.render("apache/php.ini.j2", settings=values)),
        File(manifest.commands(debian), render.render("apache/commands.ini.j2", settings=cli_values)),
    )


def render_prepend(data: Settings, tier: WebTier, sizes: Sizes) -> File:
    """Return the script that limits the wait for a PHP worker and labels 503 responses."""
    text = render.render(
        "apache/prepend.php.j2",
        runtime=manifest.RUNTIME,
        overload_marker=str(OVERLOAD_MARKER),
        socket=fpm.SOCKET,
        queue=max(sizes.php_connections * 9 // 10, sizes.php_workers + 32) if tier.is_fpm else 0,
        workers=sizes.php_workers,
        wait_seconds=_FPM_WAIT_SECONDS if tier.is_fpm else _MOD_PHP_WAIT_SECONDS,
        cache_seconds=tier.cache_seconds,
        shared=f"{link()}/{APPS[data.app].shared}",
    )
    return File(manifest.PREPEND, text)


def render_fpm_files(data: Settings, debian: int, sizes: Sizes) -> tuple[File, File]:
    """Return PHP-FPM's pools and its systemd drop-in."""
    pools = render.render(
        "apache/fpm-pools.conf.j2",
        socket=fpm.SOCKET,
        health_socket=fpm.HEALTH_SOCKET,
        sizes=sizes,
        request_timeout=limits.choose_request_timeout(data.php_settings),
        prepend=manifest.PREPEND,
    )
    unit = render.render("apache/fpm.service.conf.j2", create_folders=creating(manifest.TMPFILES))
    return File(manifest.get_fpm_pools_path(debian), pools), File(drop_in(manifest.get_fpm_unit(debian)), unit)


def render_release_files(data: Settings, debian: int, tier: WebTier, sizes: Sizes) -> tuple[File, ...]:
    """Return the files whose paths contain the PHP version, for an upgrade to this Debian release."""
    return *settings(data, debian, is_fpm=tier.is_fpm), *(render_fpm_files(data, debian, sizes) if tier.is_fpm else ())
