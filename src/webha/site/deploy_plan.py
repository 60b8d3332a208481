"""The plan of a site deploy: the release and the installer's input, chosen before the first operation."""

import json
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from secrets import token_urlsafe
from typing import Any

from pyinfra import logger
from pyinfra.context import host

from webha.firewall.state import parse_networks
from webha.ground.cache_dir import CACHE_DIR
from webha.ground.inventory import Node
from webha.run import context, summary
from webha.run.refusal import refuse_run
from webha.secrets.credentials import find_secret, get_or_create_secret
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.site import differences, edits, settings_files
from webha.site.decisions import build_trusted_host_patterns
from webha.site.facts import AptCandidate, SiteInstallation, SiteReleases
from webha.site.manifest import TWIG_CACHE, get_installer_path
from webha.site.source import guards, own_code
from webha.site.source.archive import Release, find_application_root
from webha.site.source.download import choose_release
from webha.site.source.feed import read_release_settings
from webha.site.source.git import Checkout
from webha.site.source.old_settings import read_old_settings
from webha.site.source.php_check import require_compatible_php
from webha.site.source.requested import RequestedRelease, resolve_release
from webha.site.source.wp_content import add_wordpress
from webha.site.state import ReleaseState
from webha_node.site.apps import WORDPRESS
from webha_node.site.state_folders import TEMPORARY_DIR
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.sites import add_label
from webha_node.system.vip import FLOATING_IP_PATH
from webha_node.web import object_cache

_WORDPRESS_USER_NAME = re.compile(r"(?=.{1,60}$)(?=.*[a-z0-9_])[\w.@-]+( [\w.@-]+)*", re.ASCII | re.IGNORECASE)


@dataclass(frozen=True)
class FirstRelease:
    """The release that the settings name, and the one to unpack. That is None if the volume already has code."""

    named: Release | None = None
    to_unpack: RequestedRelease | None = None


def plan_first_release(data: Settings) -> FirstRelease:
    """Choose a deploy's release. Only the first node has a plan."""
    if not context.is_first_node():
        return FirstRelease()
    state = host.get_fact(SiteInstallation, **data.site.storage)
    has_code = (state is not None and state.code == "complete") or context.is_restore_run()
    named, to_unpack = None, None
    if not data.site.is_from_git:
        named = _choose_release(data, has_code)
    elif not has_code:  # only an update follows a branch
        named = context.call_or_abort(_build_git_release, data, None)
    if named is not None and state is not None and not has_code:
        to_unpack = context.call_or_abort(_resolve_compatible_release, named, data)
        _add_source_note(data.site)
        _add_language_note(data.site, named)
        _add_settings_notes(data.site, named, is_forced=data.force)
    if data.site.staging_of and state is not None and not has_code:
        summary.add_final_note(
            f"The staging site {data.site_name} is empty: webha copy {data.site.staging_of} {data.site_name} fills it."
        )
    return FirstRelease(named, to_unpack)


def plan_update(data: Settings) -> RequestedRelease:
    """Return the release that an update deploys."""
    site = data.site
    volume = host.get_fact(SiteReleases, root=site.root, vip=site.vip)
    _add_source_note(site)
    if site.is_from_git:
        release = context.call_or_abort(_build_git_release, data, volume)
    else:
        release = _choose_release(data, None)
    requested = context.call_or_abort(_resolve_compatible_release, release, data)
    if volume and volume.running and volume.running != requested.name:
        edits.require_no_edits(data)
        context.call_or_abort(_announce_update, site, volume, requested)
    return requested


def _announce_update(site: ConfiguredSite, volume: ReleaseState, requested: RequestedRelease) -> None:
    """List what the update changes. The files of a download or of Debian's package are not known yet."""
    release, running = requested.release, volume.running or ""
    if requested.name in volume.placed:
        differences.announce_update(site, running, differences.read_stored_code(site.root, requested.name))
    elif release.is_url or release.package_version:
        logger.info("%s", f"{site.message_prefix}This replaces the release {running} by {requested.name}.")
    else:
        code = differences.read_local_code(release)
        differences.announce_update(site, running, code, keeps_extensions=differences.is_core_only(code, release))


def _resolve_compatible_release(release: Release, data: Settings) -> RequestedRelease:
    """Resolve a release, and check a local archive against the node's PHP. A URL is checked after its download."""
    requested = resolve_release(release)
    if not (release.is_url or release.origin or release.package_version):
        require_runnable_code(release, data)
    return requested


def require_runnable_code(release: Release, data: Settings) -> None:
    """Raise ReleaseError if the nodes' PHP or Apache would run the code wrongly."""
    archive = Path(release.archive).expanduser()
    require_compatible_php(archive, release.app, context.get_debian_release(), data.php_version)
    code = find_application_root(archive, release.app)
    guards.require_safe_code(code, data.php_settings)


def _build_git_release(data: Settings, volume: ReleaseState | None) -> Release | None:
    """Fetch the configured commit, and build it unless its release is on the volume."""
    site = data.site
    checkout = Checkout(site.source or "", CACHE_DIR)
    origin = own_code.fetch_origin(checkout, data)
    release = Release(origin.repository, None, site.app, origin)
    running = re.match(r"git-([0-9a-f]+)-", volume.running or "") if volume else None
    if running and not (data.downgrade or site.staging_of) and checkout.is_ancestor(origin.commit, running[1]):
        refuse_run(
            f"{site.message_prefix}the commit {origin.commit[:10]} is older than the running commit {running[1]}, so "
            f"this would undo later changes, which may be security fixes. If you want that, add "
            f"{OptionHint('downgrade', True)}, or run {TaskHint('rollback')}"
        )
    if volume and resolve_release(release).name in volume.placed:
        return release
    release = own_code.build_commit(checkout, origin, data, read_running_version(site))
    require_runnable_code(release, data)
    return release


def _choose_release(data: Settings, has_code: bool | None) -> Release | None:
    site, debian = data.site, context.get_debian_release()
    uses_debian_package = site.app.package and not site.source and not has_code
    candidate = host.get_fact(AptCandidate, package=site.app.package) if uses_debian_package else None
    settings = read_release_settings(data, debian)
    if site.source and not has_code:
        settings = replace(settings, archive=context.call_or_abort(_complete_source, site.source, data))
    release = context.call_or_abort(choose_release, settings, debian, site.release.feed, has_code, candidate)
    return replace(release, language=site.language) if release and release.package_version else release


def _complete_source(source: str, data: Settings) -> str:
    """Return the folder or archive to deploy. It differs from ``source`` with site_folder, or with only wp-content."""
    folder = Path(source).expanduser()
    if data.site.folder:
        folder = own_code.locate_site_folder(folder, data.site)
    if not folder.is_dir():
        return source
    return str(add_wordpress(folder, data, read_running_version(data.site)) if data.site.app is WORDPRESS else folder)


def read_running_version(site: ConfiguredSite) -> str:
    state = host.get_fact(SiteInstallation, **site.storage)
    return (state.version or "") if state else ""


def _add_source_note(site: ConfiguredSite) -> None:
    if note := own_code.describe_unused_input(site):
        summary.add_final_note(site.message_prefix + note)


def _add_settings_notes(site: ConfiguredSite, release: Release, *, is_forced: bool) -> None:
    """Name the settings in the old server's wp-config.php that a first release does not bring."""
    source = Path(release.archive).expanduser()
    if site.source and not site.staging_of and source.is_file():
        settings = context.call_or_abort(read_old_settings, source, site.app)
        if settings and not is_forced:
            context.call_or_abort(settings.require_decision)
        for note in settings.describe_losses() if settings else ():
            summary.add_final_note(site.message_prefix + note)


def _add_language_note(site: ConfiguredSite, release: Release) -> None:
    """Add a final note on how to get the translation, if the code of a new WordPress lacks it."""
    if site.app.family != "wordpress" or site.language in ("", "en_US") or release.package_version or release.is_url:
        return
    names = find_application_root(Path(release.archive).expanduser(), site.app).names
    if not site.staging_of and not any(name.endswith(f"/languages/{site.language}.mo") for name in names):
        command = TaskHint("patch", site=site.label, add_language=site.language)
        summary.add_final_note(
            f"{site.message_prefix}the code has no translation {site.language}, so the site is in English for now: run "
            f"{command.line}. Without internet access, see docs/plugins.md, Add a language"
        )


def _get_admin_password(site: ConfiguredSite) -> str:
    """Return the password for the installer. An existing site keeps its own, so no other one is stored for it."""
    name = site.get_secret_name("drupal_admin_password")
    if password := find_secret(name):
        return password
    return get_or_create_secret(name) if _awaits_installation(site) else token_urlsafe()


def _awaits_installation(site: ConfiguredSite) -> bool:
    """Return True on the first node if the site's database has no installation, and no restore brings one."""
    if context.is_restore_run() or not context.is_first_node():
        return False
    state = host.get_fact(SiteInstallation, **site.storage)
    return state is None or not state.tables or bool(state.installing)


def _require_usable_admin_name(site: ConfiguredSite) -> None:
    """Refuse to install WordPress with a name that it would change (sanitize_user and wp_insert_user)."""
    is_usable = site.app.family != WORDPRESS.name or _WORDPRESS_USER_NAME.fullmatch(site.admin)
    if not is_usable and site.install and _awaits_installation(site):
        refuse_run(
            f"{site.message_prefix}site_admin is {site.admin!r}, but a WordPress user's name has up to 60 letters "
            "from a to z, digits, single spaces and _ . - @: choose such a name"
        )


def build_installation_arguments(data: Settings, nodes: Iterable[Node], password: str) -> dict[str, Any]:
    """Return the settings files and the installer's input, as arguments of :func:`webha.site.installation.site`."""
    site = data.site
    _require_usable_admin_name(site)
    variables = {
        "database": site.database,
        "user": site.user,
        "password": password,
        "hash_salt": context.call_or_abort(get_or_create_secret, site.get_secret_name("drupal_hash_salt")),
        "trusted_hosts": build_trusted_host_patterns(data.list_site_hosts(nodes), site.trusted_hosts),
        "trusted_proxies": list(map(str, parse_networks(data.http_proxies))),
        "twig_cache": add_label(TWIG_CACHE, site.name),
        "cache_socket": object_cache.get_socket_path(site.name) if data.object_cache else None,
        "site_label": site.label,
        "is_staging": site.staging_of is not None,
        "is_editable": site.is_editable,
        "promote_command": f"webha promote {site.name} {site.staging_of}",
        "editable_hosts": [
            other.hosts.split()[0] for other in data.sites if other.is_editable and other.staging_of == site.name
        ],
        "is_quiet": site.is_quiet,
        "temporary": f"{site.root}/{TEMPORARY_DIR}",
        "server_name": data.server_name,
        "certified": data.has_trusted_certificate,
        "floating_ip_file": str(FLOATING_IP_PATH) if data.trusts_allocated_ip and not site.further_name else None,
    }
    installer_input = {
        "root": site.root,
        "host": data.site_address,
        "profile": site.profile,
        "site_name": site.title,
        "language": site.language,
        "mail": site.admin_mail,
        "admin": site.admin,
        "password": context.call_or_abort(_get_admin_password, site),
    }
    return {
        **site.storage,
        "settings": settings_files.render_site_settings(site.app, site.root, variables),
        "closed_settings": settings_files.render_site_settings(site.app, site.root, variables, closed=True),
        "values": settings_files.render_cluster_settings(site.app, site.root, variables),
        "looked_for": settings_files.render_optional_files(site.app, site.root),
        "installer": site.get_path(get_installer_path(site.app)),
        "account": site.account,
        "configuration": json.dumps(installer_input),
        "install": site.install and site.app.tables,
    }
