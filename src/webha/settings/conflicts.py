"""Checks for settings that are valid on their own but do not fit together."""

import re
import shlex
from ipaddress import IPv6Address
from itertools import combinations

from webha.settings.schema import Settings
from webha.settings.tables import DECLARATIONS
from webha_node.site.apps import APPS


def find_setting_conflicts(settings: Settings) -> list[str]:
    """Return a message for each combination of settings that cannot work."""
    checks = (_find_address_conflicts, _find_proxy_conflicts, _find_rendering_conflicts, _find_conflicts_between_sites)
    problems = [*_find_missing_prerequisites(settings), *_find_site_conflicts(settings)]
    problems += [problem for check in checks for problem in check(settings)]
    problems += [
        f"apache_modules has {module}, which does not work with PHP-FPM: remove it"
        for module in settings.apache_modules
        if re.fullmatch(r"mpm_prefork|mpm_itk|php[\d.]*", module)
    ]
    if settings.php_repository and not settings.php_repository_key:
        problems.append("php_repository is set, but php_repository_key is None: name the key's file (docs/php.md)")
    for name, further in list(settings.by_site.items())[1:]:
        own = [*_find_missing_prerequisites(further), *_find_site_conflicts(further), *_find_staging_conflicts(further)]
        problems += [f"further_sites, {name!r}: {problem}" for problem in own if problem not in problems]
    return problems


def _find_missing_prerequisites(settings: Settings) -> list[str]:
    return [
        f"{key} is set, but {required} is None: set {required}, or remove {key} (docs/load-balancer.md)"
        for key, setting in DECLARATIONS.items()
        if (required := setting.requires) and getattr(settings, key) and not getattr(settings, required)
    ]


def _find_site_conflicts(settings: Settings) -> list[str]:
    checks = (_find_acme_conflicts, _find_source_conflicts, _find_writable_folder_conflicts)
    return [problem for check in checks for problem in check(settings)]


def _find_staging_conflicts(settings: Settings) -> list[str]:
    if settings.staging_of is None:
        keys = [key for key in ("staging_allow", "staging_editable") if getattr(settings, key)]
        return [f"{key} is set, but staging_of is not: set both or neither" for key in keys]
    originals = {site.name: site for site in settings.sites if site.staging_of is None}
    if settings.staging_of not in originals:
        return [f"staging_of is {settings.staging_of!r}: name a site that is not staging ({', '.join(originals)})"]
    if originals[settings.staging_of].app is not settings.site.app:
        return [f"app differs from that of {settings.staging_of}: remove it here"]
    if settings.staging_editable and settings.app != "wordpress":
        return [f"staging_editable is for app = 'wordpress', not {settings.app!r}: remove it"]
    if settings.staging_editable and settings.render_on_all_nodes:
        return ["staging_editable changes the code on the active node only: remove render_on_all_nodes here"]
    return []


def _find_conflicts_between_sites(settings: Settings) -> list[str]:
    if not settings.has_several_sites:
        return []
    problems = [
        f"further_sites needs {key} = True, because any site's code could otherwise connect to {subject} as a node"
        for key, subject in (("galera_tls", "Galera"), ("gluster_tls", "the volume"))
        if not getattr(settings, key)
    ]
    for first, second in combinations(settings.sites, 2):
        both = f"the sites {first.name} and {second.name}"
        problems += [
            f"{both} both have the name {host}: give each its own"
            for host in sorted(set(first.hosts.lower().split()) & set(second.hosts.lower().split()))
        ]
        if first.uid == second.uid:
            problems.append(f"{both} both have the user ID {first.uid}: set site_uid for the newer one")
        if first.user == second.user or _can_grants_overlap(first.database, second.database):
            problems.append(f"{both} could reach each other's database: give {second.name} another name")
    problems += [
        f"the site {further.site_name} has an IP address as a name, but addresses lead to the first site: remove it"
        for further in list(settings.by_site.values())[1:]
        if len(further.dns_names) < len(set(further.site.hosts.lower().split()))
    ]
    return problems


def _can_grants_overlap(first: str, second: str) -> bool:
    """Return True if a grant for one database covers the other. In a grant, "_" stands for any character."""
    return any(re.fullmatch(name.replace("_", "."), other) for name, other in ((first, second), (second, first)))


def _find_address_conflicts(settings: Settings) -> list[str]:
    problems = []
    if settings.vip is None and not settings.web_sources:
        problems.append(
            "vip is None and web_sources is empty, so nobody could reach the site: "
            "put the load balancer's address into web_sources"
        )
    if settings.active_url_port in (80, 443, settings.health_port):
        problems.append(f"active_port is {settings.active_port}, which Apache already uses: choose a free port")
    problems += [
        f"{key}_gateway is the same address as {key}: set it to the router's address"
        for key in ("vip", "vip6")
        if getattr(settings, key) and getattr(settings, key) == getattr(settings, f"{key}_gateway")
    ]
    if settings.vip6:
        address = IPv6Address(settings.vip6)
        if address.is_link_local or address.is_multicast or address.is_reserved:
            problems.append(f"vip6 is {address}, which visitors cannot reach: choose a global unicast address")
    return problems


def _find_proxy_conflicts(settings: Settings) -> list[str]:
    if settings.proxy_protocol and not settings.trusted_proxies:
        return ["proxy_protocol is True, but trusted_proxies is empty: put the load balancer's addresses there"]
    if any(proxy.endswith("/0") for proxy in settings.trusted_proxies) and not settings.web_sources:
        return ["trusted_proxies has every address, so any visitor could forge one: list only the proxies' addresses"]
    if settings.proxy_protocol_checks and not settings.proxy_protocol:
        return ["proxy_protocol_checks is True, but proxy_protocol is False: set both or neither"]
    return []


def _find_rendering_conflicts(settings: Settings) -> list[str]:
    if not settings.shared_sites:
        return []
    if not settings.galera_tls:
        return ["render_on_all_nodes needs galera_tls = True, whose certificates let only the nodes run PHP"]
    if settings.render_port in (80, 443, settings.health_port, settings.active_url_port):
        return [f"render_port is {settings.render_port}, which Apache already uses: choose a free port"]
    return []


def _find_acme_conflicts(settings: Settings) -> list[str]:
    if settings.https != "acme":
        return []
    if settings.server_name == Settings.server_name or settings.server_name.lower() not in settings.dns_names:
        return [f'https is "acme", but server_name is {settings.server_name}: set it to a DNS name that you own']
    return []


def _find_source_conflicts(settings: Settings) -> list[str]:
    site, problems = settings.site, []
    if (site.source or "").startswith("-"):
        problems.append(
            "site_source starts with -, which would be taken for an option: name a URL, a folder or an archive"
        )
    if re.match(r"[a-z+]+://[^/@\[]*:(?!\d+/).*@", site.source or "", re.IGNORECASE):
        problems.append("site_source contains a password: remove it, and use an SSH key or a credential helper of git")
    if site.app.family == "drupal" and "_" in site.language:
        problems.append(f"site_language is {site.language}, but Drupal's codes are like es or pt-br: use one of those")
    programs = {shlex.split(line)[0] for line in (*site.database_commands, *site.after_commands)}
    problems += [
        f"site_database_commands or site_after_commands runs {program}, but app is {settings.app!r}: remove it"
        for program, family in (("drush", "drupal"), ("wp", "wordpress"))
        if program in programs and site.app.family != family
    ]
    problems += [
        f'{key} is for Drupal and WordPress, but app is "php": remove it'
        for key in ("object_cache", "render_on_all_nodes")
        if getattr(settings, key) and not site.app.program
    ]
    if site.database_commands and not site.app.program:
        problems.append(
            'site_database_commands is set, but a site with app = "php" cannot be closed for them: '
            "use site_after_commands"
        )
    return problems


def _find_writable_folder_conflicts(settings: Settings) -> list[str]:
    app, folders = APPS[settings.app], settings.site.writable_folders
    code = (*app.needs, *app.added, *app.made_of, "vendor", "../vendor")
    problems = []
    for folder in filter(folders.__contains__, settings.writable_folders):
        if inside := next((path for path in code if f"{path}/".startswith(f"{folder}/")), None):
            problems.append(f"writable_folders has {folder}, but {inside} is read-only code: name a subfolder")
        elif outer := next((path for path in (*app.links, *folders) if folder.startswith(f"{path}/")), None):
            writable = app.uploads_url if outer in app.links else outer
            problems.append(
                f"writable_folders has {folder}, but {outer} is on the volume already: remove the entry, "
                f"and let the site write below {writable}"
            )
        elif inner := next((path for path in app.links if f"{path}/".startswith(f"{folder}/")), None):
            problems.append(
                f"writable_folders has {folder}, which covers {inner}: name a folder that does not contain it"
            )
    return problems
