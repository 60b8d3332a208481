"""Choose between PHP-FPM and mod_php, the page cache's lifetime, and the .htaccess rules that apply.

If a setting is unset, the cluster keeps what it already runs.
"""

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from webha.ground.conversions import JsonSerializable
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint

FPM, MOD_PHP = "fpm", "mod_php"
DEFAULT_CACHE_SECONDS = 5
_MOD_PHP_DIRECTIVE = re.compile(r"^[ \t]*(php_(?:admin_)?(?:value|flag))\b", re.IGNORECASE | re.MULTILINE)
_MOD_PHP_MODULE = re.compile(r"mpm_prefork|mpm_itk|php[\d.]*")


@dataclass(frozen=True)
class WebNode(JsonSerializable):
    """The PHP handler and page cache settings of one node, as configured on its disk."""

    handler: str | None = None  # None if Apache is not deployed yet
    cache_seconds: int = 0
    is_running: bool = False  # Apache is running
    is_switching: bool = False  # a handler switch began on this node and has not finished
    stale_fpm: tuple[str, ...] = ()  # PHP versions whose FPM configuration is newer than its last start or reload
    htaccess: str | None = None  # None if Apache is not deployed yet
    sites: tuple[str, ...] = ()  # the sites that have their own account and configuration
    cached_sites: tuple[str, ...] = ()  # the sites that have an object cache
    has_php_proxy: bool = False
    chosen_php: Mapping[str, str] = field(default_factory=dict)  # by site, the version that its PHP-FPM starts with
    running_php: Mapping[str, str] = field(default_factory=dict)  # by site, the version of its running PHP-FPM


@dataclass(frozen=True)
class WebTier:
    """The desired PHP handler and page cache lifetime of the cluster.

    ``to_switch`` names the nodes that must leave service to change their handler.
    """

    handler: str
    cache_seconds: int = 0
    to_switch: tuple[str, ...] = ()
    htaccess: str = "all"
    removed_sites: tuple[str, ...] = ()  # set up on a node, but no longer in the settings
    unsaved_sites: tuple[str, ...] = ()  # those on most nodes; the others were saved while a node was down
    has_unused_proxy: bool = False  # a node has the PHP proxy, but the settings no longer need it

    @property
    def is_fpm(self) -> bool:
        """True if PHP runs in PHP-FPM."""
        return self.handler == FPM

    def get_handler_to_install(self, node: str) -> str:
        """Return the handler whose package can be installed on ``node`` now.

        Installing mod_php's package changes the MPM, so it must wait until the node's turn to switch.
        """
        return FPM if node in self.to_switch else self.handler


def choose_web_tier(nodes: Mapping[str, WebNode | None], data: Settings, rules: str) -> WebTier:
    """Choose the PHP handler and the page cache lifetime.

    ``rules`` is the text of apache_rules. Raises ValueError if the settings conflict.
    """
    if unknown := [name for name, node in nodes.items() if node is None]:
        raise ValueError(f"cannot read Apache's configuration on {', '.join(unknown)}; run {TaskHint('status')}")
    deployed = {name: node for name, node in nodes.items() if node is not None and node.handler is not None}
    current = {str(node.handler) for node in deployed.values()}
    if data.php_handler is None and len(current) > 1:
        handlers = ", ".join(f"{name} has {node.handler}" for name, node in deployed.items())
        raise ValueError(
            f"a switch of the PHP handler between mod_php and PHP-FPM was interrupted ({handlers}): set php_handler "
            "to the one you want and run this again"
        )
    obstacle = _find_fpm_obstacle(data, rules)
    default = min(current, default=MOD_PHP if obstacle else FPM)
    handler = data.php_handler or default
    if handler == FPM and obstacle:
        raise ValueError(f'{obstacle}, or set php_handler = "mod_php"')
    if handler == MOD_PHP and data.page_cache_seconds:
        raise ValueError('the page cache needs PHP-FPM: set php_handler = "fpm", or page_cache_seconds = 0')
    seconds = data.page_cache_seconds
    if seconds is None:
        seconds = min((node.cache_seconds for node in deployed.values()), default=DEFAULT_CACHE_SECONDS)
    to_switch = tuple(
        name for name, node in deployed.items() if node.is_switching or (node.is_running and node.handler != handler)
    )
    # With code on the volume, each lookup of a .htaccess is a round trip.
    applies_all = (
        all(node.htaccess == "all" for node in deployed.values()) if deployed else data.site.code_location != "volume"
    )
    htaccess = data.htaccess or ("all" if applies_all else "access")
    deployed_sites = Counter(site for node in nodes.values() if node is not None for site in node.sites)
    _validate_site_accounts(data, set(deployed_sites), has_fpm=handler == FPM and not to_switch)
    removed_sites = tuple(sorted(deployed_sites.keys() - data.by_site.keys()))
    unsaved = tuple(site for site in removed_sites if 2 * deployed_sites[site] >= len(deployed))
    if data.has_php_proxy and handler != FPM:
        key = "client_limits" if data.client_limits else "render_on_all_nodes"
        raise ValueError(
            f'{key} needs PHP-FPM, but this cluster uses mod_php: set php_handler = "fpm", or {key} = False'
        )
    has_unused_proxy = not data.has_php_proxy and any(node.has_php_proxy for node in nodes.values() if node)
    return WebTier(
        handler,
        seconds if handler == FPM else 0,
        to_switch,
        htaccess,
        removed_sites,
        unsaved,
        has_unused_proxy,
    )


def _validate_site_accounts(data: Settings, deployed_sites: set[str], *, has_fpm: bool) -> None:
    if deployed_sites and not data.has_site_accounts:
        raise ValueError(
            f"further_sites is None, but the sites on this cluster ({', '.join(sorted(deployed_sites))}) have accounts "
            "of their own: put the setting back, or set further_sites = {} to serve only the first site"
        )
    if data.has_site_accounts and not has_fpm:
        raise ValueError(
            'further_sites needs PHP-FPM, but this cluster uses mod_php: deploy with php_handler = "fpm" and without '
            "further_sites first"
        )


def _find_fpm_obstacle(data: Settings, rules: str) -> str:
    """Describe a setting that works only with mod_php, or return an empty string if there is none."""
    if match := _MOD_PHP_DIRECTIVE.search(rules):
        line = rules.count("\n", 0, match.start()) + 1
        return (
            f"{data.apache_rules}, line {line} (apache_rules): {match[1]} does not work with PHP-FPM. "
            "Move the value to php_settings"
        )
    if module := next(filter(_MOD_PHP_MODULE.fullmatch, data.apache_modules), None):
        return f"apache_modules has {module}, which does not work with PHP-FPM. Remove it"
    return ""
