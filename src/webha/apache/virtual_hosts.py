"""Render Apache's configuration files."""

import re
from collections import UserDict
from collections.abc import Sequence
from typing import Any

from webha.apache import host_values, manifest, page_cache, state
from webha.apache.facts import SERVER_CONF
from webha.apache.networks import format_networks
from webha.apache.site_php import build_site_php
from webha.ground import render
from webha.ground.inventory import Node
from webha.machine.sizing import THREADS_PER_PROCESS, Sizes
from webha.run.context import call_or_abort, get_current_node
from webha.secrets import certificates
from webha.settings.schema import Settings
from webha.site import private_files
from webha_node.site import compressed_roots, htaccess, php_sources, writable
from webha_node.site.brick_root import BRICK_ROOT_SUFFIX
from webha_node.site.webroot import get_document_root


class _NodeTexts(UserDict[str, str]):
    """Texts by name. They differ between nodes, so the repr omits them (docs/decisions/0001-pyinfra-3.10.md)."""

    def __repr__(self) -> str:
        return repr(list(self))


def build_sites_arguments(
    data: Settings, nodes: Sequence[Node], sizes: Sizes, custom_chain: Sequence[certificates.Certificate]
) -> dict[str, Any]:
    """Return the arguments of :func:`webha.apache.operations.sites`.

    ``custom_chain`` holds the certificates of ``https = "files"``. Stops the run before any change if apache_rules
    cannot be read or https_hsts does not fit ``https``.
    """
    contents: dict[str, str] = {}
    protections: dict[str, str] = {}
    for settings in data.by_site.values():
        contents |= _render_virtual_hosts(settings, nodes, custom_chain)
        protections |= render_server_configuration(settings, sizes)
    return {
        "contents": _NodeTexts(contents),
        "protections": _NodeTexts(protections),
        "modules": state.list_required_modules(
            data.apache_modules,
            encrypted=data.https != "off",
            cached=data.page_cache_lifetime > 0,
            proxied=bool(data.trusted_proxies),
        ),
        "health_port": data.health_port,
    }


def _render_virtual_hosts(
    data: Settings, nodes: Sequence[Node], custom_chain: Sequence[certificates.Certificate]
) -> dict[str, str]:
    """Return a site's virtual hosts by name. The first site's include those of the health check."""
    rules = call_or_abort(state.read_owner_rules, data.apache_rules)
    php = build_site_php(data)
    site = render.render(
        "apache/webha.conf.j2",
        site=host_values.build_virtual_host(data, nodes, rules),
        folders=host_values.build_folders(data, rules),
        https=call_or_abort(host_values.build_https, data, custom_chain),
        routing=host_values.build_routing(data, nodes, get_current_node(nodes).address),
        php=php,
        cache=page_cache.build_page_cache(data, data.page_cache_lifetime, rules),
    )
    if data.site.further_name:
        return {data.site.get_path("webha"): site}
    health = render.render(
        "apache/webha-health.conf.j2",
        health_port=data.health_port,
        health_root=manifest.HEALTH_DIR,
        socket=php.health_page_socket,
        active_port=data.active_url_port,
        active_page=manifest.ACTIVE_PAGE_PATH,
        active_sources=[*(node.address for node in nodes), *format_networks(data.web_sources)],
        checking_proxies=format_networks(data.trusted_proxies) if data.proxy_protocol_checks else (),
    )
    return {"webha": site, "webha-health": health}


def render_server_configuration(data: Settings, sizes: Sizes) -> dict[str, str]:
    """Return the server-wide configuration files by name. A further site has only its protection."""
    server = render.render(
        "apache/webha-server.conf.j2",
        has_several_sites=data.has_several_sites,
        sizes=sizes,
        php=build_site_php(data),
        threads_per_process=THREADS_PER_PROCESS,
    )
    webroot = str(get_document_root(data.site.root))
    twins = "|".join((BRICK_ROOT_SUFFIX, *(f"-{coding}" for coding in compressed_roots.COMMANDS)))
    protection = render.render(
        "apache/webha-protection.conf.j2",
        # Each request is matched against the sections of all sites, so the web root shares its own with its twins.
        docroots={
            f"{webroot}*": f"{re.escape(webroot)}(?:{twins})?",
            data.site.root: re.escape(data.site.root),
        },
        app=data.site.app.family,
        core=data.site.app.core_dir,
        code_directives=htaccess.CODE_DIRECTIVES,
        unread_folders=dict.fromkeys((*htaccess.UNREAD_DIRS, ".webha-*", data.site.app.shared)),
        writable_folders=host_values.list_writable_folders(data),
        writable_pattern=host_values.build_folder_pattern(host_values.list_writable_folders(data)),
        private_pattern=host_values.build_folder_pattern(
            folder for folder, kind in data.site.writable_folders.items() if kind not in writable.SERVED_KINDS
        ),
        private=private_files,
        download_pattern=private_files.build_download_pattern(data.site_downloads),
        source_markers=f"{webroot}/{php_sources.LINK_NAME}",
        installer_users=data.site.get_path(manifest.INSTALLER_HTPASSWD_PATH),
        is_editable=data.site.is_editable,  # after an update in wp-admin, WordPress needs its upgrader
        installed=data.site.is_installer_closed,
    )
    if data.site.further_name:
        return {data.site.get_path(manifest.PROTECTION_CONF): protection}
    return {SERVER_CONF: server, manifest.PROTECTION_CONF: protection}
