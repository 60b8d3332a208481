"""Apache's state on a node, and the modules and settings that it needs."""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from webha.ground.conversions import JsonSerializable
from webha.ground.php_versions import PHP_VERSIONS
from webha.ground.user_text import read_user_text
from webha_node.system.commands import parse_pairs

APACHE_UNIT = "apache2.service"
_FPM_MODULES = ("mpm_event", "proxy", "proxy_fcgi", "http2")
_MOD_PHP_DIRECTIVE = re.compile(r"^[ \t]*(php_(?:admin_)?(?:value|flag))\b", re.IGNORECASE | re.MULTILINE)
_CACHE_MODULES = ("cache", "cache_socache", "socache_shmcb", "buffer", "filter")

_ACCESS_MODULES = ("alias", "setenvif", "env")  # enabled by default in Debian

RESOURCE_AGENT_PATH = "/usr/lib/ocf/resource.d/webha/apache"  # this project's resource agent, ocf:webha:apache


@dataclass(frozen=True)
class WebNode(JsonSerializable):
    """The sites and the PHP services that one node is configured for."""

    is_deployed: bool = False  # the Apache step has written its virtual hosts
    is_running: bool = False  # Apache is running
    stale_fpm: tuple[str, ...] = ()  # PHP versions whose FPM configuration is newer than its last start or reload
    sites: tuple[str, ...] = ()  # the sites that have their own account and configuration
    cached_sites: tuple[str, ...] = ()  # the sites that have an object cache
    has_php_proxy: bool = False
    chosen_php: Mapping[str, str] = field(default_factory=dict)  # by site, the version that its PHP-FPM starts with
    running_php: Mapping[str, str] = field(default_factory=dict)  # by site, the version of its running PHP-FPM


@dataclass(frozen=True)
class ApacheState(JsonSerializable):
    """The state of Apache on one node. Times are Unix timestamps."""

    installed: bool
    running: bool
    modules: frozenset[str]
    sites: frozenset[str]
    loaded_at: float | None  # last configuration load; None if Apache is stopped or does not report it
    changed_at: float
    confs: frozenset[str] = frozenset()  # names of the files in conf-enabled
    handed: bool | None = None  # the systemd unit leaves control to Pacemaker; None if unknown
    mpm: str | None = None  # MPM module of the running server; None if not reported

    @property
    def has_mpm_mismatch(self) -> bool:
        """True if the running server uses a different MPM than the one configured on disk.

        A reload would terminate the server ("cannot be changed during restart").
        """
        return self.running and self.mpm is not None and self.mpm not in self.modules

    @property
    def needs_reload(self) -> bool:
        """True if a configuration file has changed since the running server loaded its configuration."""
        return self.running and (self.loaded_at is None or self.changed_at > self.loaded_at)


# The properties of a unit that leaves control to Pacemaker, see templates/apache/apache2.service.conf.j2.
_PACEMAKER_UNIT_PROPERTIES = {
    "Type": "oneshot",
    "ActiveState": "active",
    "SubState": "exited",
    "UnitFileState": "enabled",
}


def is_unit_managed_by_pacemaker(output: str) -> bool | None:
    """Return True if ``systemctl show`` output describes a unit that leaves control to Pacemaker.

    Returns None if the output lacks the required properties.
    """
    properties = parse_pairs(output)
    if not properties.keys() >= _PACEMAKER_UNIT_PROPERTIES.keys():
        return None
    return properties.items() >= _PACEMAKER_UNIT_PROPERTIES.items()


def parse_running_mpm(status: str) -> str | None:
    """Return the running server's MPM module, such as ``mpm_event``, from ``server-status?auto``."""
    match = re.search(r"^ServerMPM: (\w+)$", status, re.MULTILINE)
    return f"mpm_{match[1].lower()}" if match else None


def list_required_modules(
    requested: Iterable[str], *, encrypted: bool = False, cached: bool = False, proxied: bool = False
) -> tuple[str, ...]:
    """Return the ``requested`` modules plus those that the access rules, PHP-FPM and enabled features need."""
    features = ("ssl",) * encrypted + _CACHE_MODULES * cached + ("remoteip",) * proxied
    return tuple(dict.fromkeys((*requested, *_ACCESS_MODULES, *_FPM_MODULES, *features)))


def find_conflicting_modules(desired: Collection[str]) -> frozenset[str]:
    """Return the modules that cannot be enabled beside the event MPM, if that is among the ``desired`` ones."""
    if "mpm_event" not in desired:
        return frozenset()
    return frozenset({"mpm_prefork", "mpm_worker", *(f"php{version}" for version in PHP_VERSIONS.values())})


def parse_start_time(status: str, now: float) -> float | None:
    """Return the start time of the running Apache, from ``server-status?auto``.

    A graceful reload does not reset the uptime (observed on 2.4). RestartTime is not used, because it is in local time,
    which shifts with daylight saving.
    """
    match = re.search(r"^ServerUptimeSeconds: (\d+)$", status, re.MULTILINE)
    return now - int(match[1]) if match else None


def read_owner_rules(path: str | None) -> str:
    """Read the owner's rules for the site's virtual hosts from a file on the control machine.

    Returns an empty string if ``path`` is None. Raises ValueError if the file cannot be read, or needs mod_php.
    """
    if path is None:
        return ""
    try:
        rules = read_user_text(Path(path).expanduser()).rstrip()
    except OSError as error:
        raise ValueError(
            f"{path} (apache_rules): cannot be read on this machine ({error}): correct the path"
        ) from error
    if match := _MOD_PHP_DIRECTIVE.search(rules):
        line = rules.count("\n", 0, match.start()) + 1
        raise ValueError(
            f"{path}, line {line} (apache_rules): {match[1]} does not work with PHP-FPM. Move the value to php_settings"
        )
    return rules
