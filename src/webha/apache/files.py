"""Choose and render the files of tasks/apache.py, other than the configuration of Apache and of PHP."""

from collections.abc import Sequence
from functools import partial

from webha.apache import manifest, php_packages
from webha.apache.facts import APACHE_PID_FILE
from webha.apache.site_php import build_site_php
from webha.apache.state import RESOURCE_AGENT_PATH
from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import File
from webha.run.context import call_or_abort
from webha.secrets import keys, status_page
from webha.secrets.certificates import Certificate
from webha.secrets.htpasswd import get_or_create_hash
from webha.settings.schema import Settings


def load_site_certificate(data: Settings) -> str | None:
    """Return the site's key and certificates as PEM, or None if HTTPS is off. Stops the run if they are unusable."""
    live_names = [name for settings in data.by_site.values() if not settings.staging_of for name in settings.dns_names]
    return call_or_abort(
        partial(keys.build_site_pem, aliases=live_names),
        data.https,
        data.cluster_name,
        data.certificate_names,
        data.https_certificate,
        data.https_key,
    )


def render_staging_certificate(data: Settings) -> File:
    """Return the certificate from the cluster's CA, for staging sites. Stops the run if it cannot be issued."""
    text = call_or_abort(keys.build_site_pem, "self-signed", data.cluster_name, data.certificate_names, None, None)
    return File(manifest.STAGING_CERTIFICATE_PATH, text or "", mode="600")


def is_uncovered_staging(data: Settings, custom_chain: Sequence[Certificate]) -> bool:
    """Return True for a staging site with a name that the certificate of ``https = "files"`` lacks."""
    return bool(data.staging_of and custom_chain) and not all(map(custom_chain[0].is_valid_for_host, data.dns_names))


def render_status_password(data: Settings) -> File:
    """Return the status page's password file. Stops the run if HTTPS is off or the password is too long."""
    text = call_or_abort(status_page.build_htpasswd, data.https)
    return File(manifest.STATUS_HTPASSWD_PATH, text, mode="640", owner="root:www-data")


def render_installer_passwords(data: Settings) -> list[File]:
    """Return the password files of the sites that are to be installed in the browser."""
    files = []
    for site in (site for site in data.sites if site.app.program and not site.is_installer_closed):
        secret = site.get_secret_name("drupal_admin_password")
        password_hash = call_or_abort(get_or_create_hash, secret, f"{secret}.htpasswd")
        text = f"# {MANAGED_HEADER} (tasks/apache.py).\n{site.admin}:{password_hash}\n"
        files.append(File(site.get_path(manifest.INSTALLER_HTPASSWD_PATH), text, mode="640", owner="root:www-data"))
    return files


def render_failover_files(data: Settings) -> list[File]:
    """Return the resource agent, the health pages, and the drop-in with which systemd leaves Apache to Pacemaker."""
    site_socket = build_site_php(data).fpm_socket
    return [
        File(RESOURCE_AGENT_PATH, render.render("apache/agent.sh.j2"), mode="755"),
        File(
            f"{manifest.HEALTH_DIR}/index.php",
            render.render("apache/health.php.j2", drupal_root=data.volume_mount, site_socket=site_socket),
        ),
        *(
            [File(manifest.ACTIVE_PAGE_PATH, render.render("apache/active.php.j2", address=data.active_address))]
            if data.active_url_port
            else []
        ),
        File(manifest.APACHE_DROP_IN, render.render("apache/apache2.service.conf.j2", pid=APACHE_PID_FILE)),
    ]


def list_unused_files(data: Settings) -> tuple[str, ...]:
    """Return the paths that belong to features that are off."""
    has_login, has_staging = bool(data.site_mail_user), any(site.staging_of for site in data.sites)
    return (
        *manifest.FILES_OF_APACHES_ACCOUNT,
        *(manifest.get_site_file(manifest.MAIL_PASSWORD_PATH, site.account) for site in data.sites if not has_login),
        *(() if data.php_repository else php_packages.REPOSITORY_FILES),
        *((manifest.SITE_CERTIFICATE_PATH,) if data.https == "off" else ()),
        *(() if data.https == "files" and has_staging else (manifest.STAGING_CERTIFICATE_PATH,)),
        *(site.get_path(manifest.INSTALLER_HTPASSWD_PATH) for site in data.sites if site.is_installer_closed),
        *(() if data.status_page else (manifest.STATUS_HTPASSWD_PATH,)),
        *(() if data.active_url_port else (manifest.ACTIVE_PAGE_PATH,)),
    )
