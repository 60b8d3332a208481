"""The values from which a site's virtual hosts are rendered, apart from its PHP and its page cache."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from webha.apache import folder_guards, limits, manifest
from webha.apache.files import is_uncovered_staging
from webha.apache.networks import format_networks, list_direct_networks
from webha.apache.owner_rules import (
    add_auth_merging,
    can_use_compressed_roots,
    find_mount_rule,
    list_redirected_patterns,
    translate_cache_exclusions,
)
from webha.ground.inventory import Node, get_cluster_subnet
from webha.proxy.files import list_services
from webha.secrets import certificates, keys
from webha.settings.schema import Settings
from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.acme.program import LOCAL_BUNDLE_PATH
from webha_node.gluster.verification import COMPLETE_MARKER_PATH
from webha_node.monitor.page import live
from webha_node.site import compressed_roots as compressed
from webha_node.site import htaccess, writable
from webha_node.site.apps import App
from webha_node.site.brick_root import (
    BRICK_ROOT_SUFFIX,
    MOUNT_REASON_COMMENT,
    MOUNT_REASON_FILE,
    RELATIVE_RULE_FILE,
    get_brick_root,
)
from webha_node.site.closure import get_local_marker, get_unavailable_page
from webha_node.site.htaccess_syntax import VALID_PATTERN
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import add_label
from webha_node.web import proxy
from webha_node.web.apache import CACHE_BYPASS_COOKIE


@dataclass(frozen=True, kw_only=True)
class VirtualHost:
    """A site's names, application, logs and passwords."""

    server_name: str
    aliases: Sequence[str]
    redirected_aliases: Sequence[str]  # patterns of the names that are redirected to server_name
    cluster_name: str
    app: App
    is_first: bool
    error_log: str
    access_log: str
    rules: str  # the owner's apache_rules
    has_asset_rules: bool  # they may name style sheets or scripts, and would then miss the compressed copies
    image_rules: str
    staging_users: str | None  # the password file of a staging site
    status_page: Path | None

    status_users: ClassVar = manifest.STATUS_HTPASSWD_PATH
    # An asset with a version in its query, a checksum in its name, or the name of one of Drupal's aggregates.
    versioned_pattern: ClassVar = (
        r"[.](css|m?js|woff2?|[ot]tf|eot|svg|png)[?]([^ ]*&)?(ver|v|version)=[^& ]"
        r"|([._-](?=[0-9]*[a-f])(?=[a-f]*[0-9])[0-9a-f]{8,}|/(css|js)_[A-Za-z0-9_-]{43})[.](css|m?js|woff2?)[? ]"
    )
    versioned_seconds: ClassVar = 14 * 86400


@dataclass(frozen=True, kw_only=True)
class Folders:
    """The places from which a site's files are served."""

    webroot: Path
    brick_root: Path
    volume: str
    closed_marker: Path
    unavailable_page: Path
    writable_folders: Sequence[str]
    writable_pattern: str
    served_pattern: str  # the same without the private folders
    mount_reason: str  # the part of apache_rules that keeps Apache from reading uploads in the brick root, or ""
    compressed_roots: Mapping[str, Path]  # by content coding; empty if apache_rules might not apply there
    compressed_marker: Path
    redirected_patterns: Sequence[str]  # of the URL paths that apache_rules may redirect

    compressed_pattern: ClassVar = compressed.PATH_PATTERN
    complete_marker: ClassVar = COMPLETE_MARKER_PATH
    suspect_pattern: ClassVar = folder_guards.SUSPECT_PATTERN
    harmless_pattern: ClassVar = folder_guards.HARMLESS_PATTERN
    valid_pattern: ClassVar = VALID_PATTERN
    brick_suffix: ClassVar = BRICK_ROOT_SUFFIX
    mount_reason_file: ClassVar = MOUNT_REASON_FILE
    mount_reason_prefix: ClassVar = MOUNT_REASON_COMMENT
    relative_rule_file: ClassVar = RELATIVE_RULE_FILE


@dataclass(frozen=True, kw_only=True)
class Https:
    """A site's certificates, and its redirects to HTTPS."""

    certificate: str | None  # None if HTTPS is off
    acme_certificate: Path | None
    redirected: Sequence[str]  # patterns of the host names that are redirected from port 80 to 443
    hsts: int | None  # the max-age of Strict-Transport-Security

    challenges: ClassVar = CHALLENGE_DIR
    # The pages of WordPress, WooCommerce, Drupal and common frameworks that ask for a password.
    login_pattern: ClassVar = (
        r"/(wp-login|wp-admin(?!/admin-(ajax|post))|my-account|log-?in|user/(register|reset|password))(/|$|\.php)"
        r"|^/(user|admin)/?$|/install\.php"
    )
    private_networks: ClassVar = (
        *("127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16"),
        *("::1", "fc00::/7", "fe80::/10"),
    )


@dataclass(frozen=True, kw_only=True)
class Routing:
    """The origins of a site's requests, and the information that the PHP proxy needs to route them."""

    node_networks: Sequence[str]
    own_addresses: Sequence[str]
    blocking_conditions: Sequence[str]  # Apache's expressions for blocked_clients
    trusted_proxies: Sequence[str]
    direct_networks: Sequence[str]  # with proxy_protocol, the networks that do not use it
    tunnels: Mapping[str, str]  # by service, the socket through which another node reaches this one

    login_pattern: ClassVar = limits.LOGIN_PATTERN
    check_cookie: ClassVar = CACHE_BYPASS_COOKIE


def build_virtual_host(data: Settings, nodes: Sequence[Node], rules: str) -> VirtualHost:
    """Return the site's virtual host. ``rules`` is the text of apache_rules."""
    site = data.site
    is_first = not site.further_name
    webroot = str(get_document_root(site.root))
    return VirtualHost(
        server_name=data.server_name,
        aliases=data.list_site_hosts(nodes),
        redirected_aliases=_list_redirected_aliases(data),
        cluster_name=data.cluster_name,
        app=site.app,
        is_first=is_first,
        error_log=site.get_path("error.log"),
        access_log=site.get_path("access.log"),
        rules=add_auth_merging(translate_cache_exclusions(rules), webroot, site.app.uploads_url),
        has_asset_rules=re.search(r"(?im)\b(css|js|gz|gzip)\b|^\s*Include", rules) is not None,
        image_rules=htaccess.build_image_rules(site.app),
        staging_users=add_label(manifest.STAGING_HTPASSWD_PATH, site.name) if site.staging_of else None,
        status_page=live.STATUS_PAGE_PATH if data.status_page and is_first else None,
    )


def build_folders(data: Settings, rules: str) -> Folders:
    """Return the site's folders. ``rules`` is the text of apache_rules."""
    webroot = get_document_root(data.site.root)
    writable_folders = list_writable_folders(data)
    private = {folder for folder, kind in data.site.writable_folders.items() if kind not in writable.SERVED_KINDS}
    rule = find_mount_rule(rules, str(webroot), writable_folders)
    codings = compressed.COMMANDS if can_use_compressed_roots(rules, str(webroot)) else ()
    return Folders(
        webroot=webroot,
        brick_root=get_brick_root(webroot),
        volume=data.volume_mount,
        closed_marker=get_local_marker(data.site.root),
        unavailable_page=get_unavailable_page(data.site.root),
        writable_folders=writable_folders,
        writable_pattern=build_folder_pattern(writable_folders),
        served_pattern=build_folder_pattern(folder for folder in writable_folders if folder not in private),
        mount_reason=f"apache_rules has the rule {rule}" if rule else "",
        compressed_roots={coding: compressed.get_compressed_root(webroot, coding) for coding in codings},
        compressed_marker=webroot.with_name(compressed.READY_FILE),
        redirected_patterns=list_redirected_patterns(rules),
    )


def build_https(data: Settings, custom_chain: Sequence[certificates.Certificate]) -> Https:
    """Return the site's HTTPS settings. Raise ValueError if https_hsts does not fit ``https``.

    ``custom_chain`` holds the certificates of ``https = "files"``.
    """
    redirected: Sequence[str] = ()
    is_uncovered = is_uncovered_staging(data, custom_chain)
    certificate = manifest.STAGING_CERTIFICATE_PATH if is_uncovered else manifest.SITE_CERTIFICATE_PATH
    if data.https == "acme" or is_uncovered:
        redirected = [re.escape(name) for name in data.dns_names]
    elif custom_chain:
        redirected = custom_chain[0].host_name_patterns
    return Https(
        certificate=certificate if data.https != "off" else None,
        acme_certificate=LOCAL_BUNDLE_PATH if data.https == "acme" else None,
        redirected=redirected,
        hsts=None if is_uncovered else keys.validate_hsts(data.https, data.https_hsts),
    )


def build_routing(data: Settings, nodes: Sequence[Node], address: str) -> Routing:
    """Return the site's routing on the node that has ``address``."""
    own_addresses = (*(node.address for node in nodes), data.active_address, "127.0.0.1", "::1")
    return Routing(
        node_networks=_list_node_networks(data, nodes),
        own_addresses=own_addresses,
        blocking_conditions=[_build_blocking_condition(client) for client in data.blocked_clients],
        trusted_proxies=format_networks(data.http_proxies),
        direct_networks=list_direct_networks(data.trusted_proxies, own_addresses) if data.proxy_protocol else (),
        tunnels={service: proxy.get_tunnel_path(data.site_name, address, service) for service in list_services(data)},
    )


def _build_blocking_condition(client: str) -> str:
    try:
        return " || ".join(f"-R '{network}'" for network in format_networks([client]))
    except ValueError:
        pattern = "".join(char if char.isalnum() else f"[{char}]" if char in "+." else "." for char in client)
        return f"req_novary('User-Agent') =~ /{pattern}/i"


def list_writable_folders(data: Settings) -> list[str]:
    """Return the uploads and the other writable folders below the DocumentRoot. A "*" stands for any Drupal site."""
    folders = [folder for folder in data.site.writable_folders if not folder.startswith("../")]
    return [data.site.app.uploads_url.replace("sites/default/", "sites/*/"), *folders]


def build_folder_pattern(folders: Iterable[str]) -> str:
    return "|".join(re.escape(folder).replace(r"\*", "[^/]+") for folder in folders)


def _list_node_networks(data: Settings, nodes: Sequence[Node]) -> list[str]:
    """Return the networks and addresses from which the nodes request the site."""
    if data.active_interface is None:
        return [str(get_cluster_subnet(nodes, data.vip_netmask))]
    return [*(node.address for node in nodes), data.active_address, "127.0.0.1"]


def _list_redirected_aliases(data: Settings) -> list[str]:
    """Return patterns of the host names that are redirected to ``server_name``."""
    return [re.escape(name) for name in data.dns_names if data.redirect_aliases and name != data.server_name.lower()]
