"""Render Apache's configuration files."""

import re
from collections.abc import Iterable, Sequence
from typing import Any

from webha.apache import folder_guards, limits, manifest, page_cache, state
from webha.apache.facts import SERVER_CONF
from webha.apache.handler import WebTier
from webha.apache.networks import format_networks, list_direct_networks
from webha.apache.owner_rules import add_auth_merging, translate_cache_exclusions
from webha.ground import render
from webha.ground.inventory import Node, get_cluster_subnet
from webha.machine.sizing import CONNECTIONS_PER_PROCESS, THREADS_PER_PROCESS, Sizes
from webha.proxy.files import list_services
from webha.run.context import call_or_abort, get_current_node
from webha.secrets import certificates, keys
from webha.settings.schema import Settings
from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.acme.program import LOCAL_BUNDLE_PATH
from webha_node.failover import stall_probe
from webha_node.gluster.verification import COMPLETE_MARKER_PATH
from webha_node.monitor.page import live
from webha_node.site import htaccess, writable
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import add_label
from webha_node.web import fpm, proxy

_AGGREGATE_PATTERN = r"^/sites/\w[\w.-]*/files/(css|js)/\1_[\w-]+\.\1$"


def build_sites_arguments(
    data: Settings,
    nodes: Sequence[Node],
    tier: WebTier,
    sizes: Sizes,
    *,
    debian: int,
    custom_chain: Sequence[certificates.Certificate],
) -> dict[str, Any]:
    """Return the arguments of :func:`webha.apache.operations.sites`.

    ``custom_chain`` holds the certificates of ``https = "files"``. Stops the run before any change if apache_rules
    cannot be read or https_hsts does not fit ``https``.
    """
    contents: dict[str, str] = {}
    protections: dict[str, str] = {}
    for settings in data.by_site.values():
        contents |= render_sites(
            settings,
            nodes,
            tier,
            rules=call_or_abort(state.read_owner_rules, settings.apache_rules),
            redirected=custom_chain[0].host_name_patterns if custom_chain else (),
            hsts=call_or_abort(keys.validate_hsts, data.https, data.https_hsts),
            address=get_current_node(nodes).address,
        )
        protections |= render_server_configuration(settings, tier, sizes)
    return {
        "contents": contents,
        "protections": protections,
        "modules": state.list_required_modules(
            data.apache_modules,
            debian,
            encrypted=data.https != "off",
            fpm=tier.is_fpm,
            cached=tier.cache_seconds > 0,
            proxied=bool(data.trusted_proxies),
        ),
        "health_port": data.health_port,
    }


def render_sites(
    data: Settings,
    nodes: Sequence[Node],
    tier: WebTier,
    *,
    rules: str,
    redirected: Sequence[str],
    hsts: int | None,
    address: str = "",
) -> dict[str, str]:
    """Return a site's virtual hosts by name. The first site's include those of the health check.

    + rules: the text of apache_rules
    + redirected: patterns of the host names that are redirected from port 80 to 443, for your own certificate
    + hsts: the max-age of Strict-Transport-Security, or None
    + address: this node's address, for render_on_all_nodes
    """
    app, label, webroot = data.site.app, data.site.account.label, get_document_root(data.site.root)
    is_first_site = not data.site.further_name
    own_addresses = (*(node.address for node in nodes), data.active_address, "127.0.0.1", "::1")
    has_directory_rules = re.search(r"(?im)^\s*(<Directory|Include)", rules)  # they would not apply to the brick
    site = render.render(
        "apache/webha.conf.j2",
        server_name=data.server_name,
        aliases=data.list_site_hosts(nodes),
        webroot=webroot,
        is_first_site=is_first_site,
        label=label,
        suffix=label and f"-{label}",
        error_log=data.site.get_path("error.log"),
        access_log=data.site.get_path("access.log"),
        writable_dirs=[
            *(f"{webroot}/{folder}" for folder in _list_writable_folders(data)),
            *([f"{data.site_brick}/sites/*/files"] if app.family == "drupal" else []),
        ],
        staging_users=add_label(manifest.STAGING_HTPASSWD_PATH, label) if data.site.staging_of else None,
        volume=data.volume_mount,
        app=data.site.app.name,
        title=app.title,
        site=data.cluster_name,
        node_networks=_list_node_networks(data, nodes),
        acme_certificate=LOCAL_BUNDLE_PATH if data.https == "acme" else None,
        challenges=CHALLENGE_DIR,
        redirected_aliases=_list_redirected_aliases(data),
        certificate=manifest.SITE_CERTIFICATE_PATH if data.https != "off" else None,
        redirected=list(map(re.escape, data.dns_names)) if data.https == "acme" else redirected,
        trusted_proxies=format_networks(data.http_proxies),
        direct_networks=list_direct_networks(data.trusted_proxies, own_addresses) if data.proxy_protocol else (),
        rules=add_auth_merging(translate_cache_exclusions(rules), str(webroot), app.uploads_url),
        has_own_index="directoryindex" in rules.lower(),
        hsts=hsts,
        status_page=live.STATUS_PAGE_PATH if data.status_page and is_first_site else None,
        status_users=manifest.STATUS_HTPASSWD_PATH,
        body_limit=limits.choose_body_limit(data.php_settings),
        request_timeout=limits.choose_request_timeout(data.php_settings),
        is_fpm=tier.is_fpm,
        connections=_choose_connection_limit(data),
        socket=_get_php_socket(data),
        has_php_proxy=data.has_php_proxy,
        login_pattern=limits.LOGIN_PATTERN,
        anonymous_cookies=page_cache.ANONYMOUS_COOKIES_PATTERN,
        tunnels={service: proxy.get_tunnel_path(data.site_name, address, service) for service in list_services(data)},
        prepend=manifest.PREPEND_SCRIPT_PATH,
        runtime=manifest.PHP_RUNTIME_DIR,
        cache_seconds=tier.cache_seconds,
        declares_pages_public=data.page_cache_public,
        marker=page_cache.MARKER_HEADER,
        has_header_rules=re.search(page_cache.HEADER_RULE_PATTERN, rules) is not None,
        bypass_headers=page_cache.BYPASS_HEADERS,
        key_headers=page_cache.KEY_HEADERS,
        build_cache_rule=htaccess.build_cache_rule,
        cached_scripts=htaccess.get_cached_scripts_pattern(app),
        image_rules=htaccess.build_image_rules(app),
        uploads=app.uploads_url,
        long_headers=limits.LONG_HEADERS,
        header_joint=limits.HEADER_JOINT,
        applies_htaccess=tier.htaccess == "all",
        writable_pattern=_build_folder_pattern(_list_writable_folders(data)),
        harmless_pattern=folder_guards.HARMLESS_PATTERN,
        stall_marker=stall_probe.MARKER_PATH,
        aggregate_pattern=_AGGREGATE_PATTERN if app.family == "drupal" and not has_directory_rules else None,
        brick=data.site_brick,
        complete_marker=COMPLETE_MARKER_PATH,
        redirects_only_header=htaccess.REDIRECTS_ONLY_HEADER,
    )
    if not is_first_site:
        return {data.site.get_path("webha"): site}
    health = render.render(
        "apache/webha-health.conf.j2",
        health_port=data.health_port,
        health_root=manifest.HEALTH_DIR,
        socket=(proxy if data.has_php_proxy else fpm).HEALTH_SOCKET if tier.is_fpm else None,
        has_check_pages=bool(data.shared_sites),
        active_port=data.active_url_port,
        active_page=manifest.ACTIVE_PAGE_PATH,
        active_sources=[*(node.address for node in nodes), *format_networks(data.web_sources)],
        checking_proxies=format_networks(data.trusted_proxies) if data.proxy_protocol_checks else (),
    )
    return {"webha": site, "webha-health": health}


def _choose_connection_limit(data: Settings) -> int:
    """Return mod_proxy's limit for each Apache process. With client_limits, HAProxy limits the waiting requests."""
    return THREADS_PER_PROCESS if data.client_limits else CONNECTIONS_PER_PROCESS


def _get_php_socket(data: Settings) -> str:
    if data.has_php_proxy:
        return proxy.get_socket_path(data.site_name)
    return add_label(fpm.SOCKET, data.site.account.label)


def _list_node_networks(data: Settings, nodes: Sequence[Node]) -> list[str]:
    """Return the networks and addresses from which the nodes request the site."""
    if data.active_interface is None:
        return [str(get_cluster_subnet(nodes, data.vip_netmask))]
    return [*(node.address for node in nodes), data.active_address, "127.0.0.1"]


def _list_redirected_aliases(data: Settings) -> list[str]:
    """Return patterns of the host names that are redirected to ``server_name``."""
    return [re.escape(name) for name in data.dns_names if data.redirect_aliases and name != data.server_name.lower()]


def render_server_configuration(data: Settings, tier: WebTier, sizes: Sizes) -> dict[str, str]:
    """Return the server-wide configuration files by name. A further site has only its protection."""
    server = render.render(
        "apache/webha-server.conf.j2",
        tier=tier,
        sizes=sizes,
        connections=_choose_connection_limit(data),
        threads_per_process=THREADS_PER_PROCESS,
        has_site_accounts=data.has_site_accounts,
        socket=_get_php_socket(data),
        request_timeout=limits.choose_request_timeout(data.php_settings),
    )
    protection = render.render(
        "apache/webha-protection.conf.j2",
        docroots=(get_document_root(data.site.root), data.site.root),
        app=data.site.app.family,
        core=data.site.app.core_dir,
        applies_htaccess=tier.htaccess == "all",
        code_directives=htaccess.CODE_DIRECTIVES,
        unread_folders=dict.fromkeys((*htaccess.UNREAD_DIRS, ".webha-*", data.site.app.shared)),
        writable_folders=_list_writable_folders(data),
        writable_pattern=_build_folder_pattern(_list_writable_folders(data)),
        private_pattern=_build_folder_pattern(
            folder for folder, kind in data.site.writable_folders.items() if kind not in writable.SERVED_KINDS
        ),
        installed=data.site.is_installer_closed,
    )
    if data.site.further_name:
        return {data.site.get_path(manifest.PROTECTION_CONF): protection}
    return {SERVER_CONF: server, manifest.PROTECTION_CONF: protection}


def _list_writable_folders(data: Settings) -> list[str]:
    """Return the uploads and the other writable folders below the DocumentRoot. A "*" stands for any Drupal site."""
    folders = [folder for folder in data.site.writable_folders if not folder.startswith("../")]
    return [data.site.app.uploads_url.replace("sites/default/", "sites/*/"), *folders]


def _build_folder_pattern(folders: Iterable[str]) -> str:
    return "|".join(re.escape(folder).replace(r"\*", "[^/]+") for folder in folders)
