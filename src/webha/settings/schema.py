"""The typed ``Settings`` object, and checks for unknown keys and invalid values."""

import re
from collections.abc import Iterable, Mapping, Sequence
from difflib import get_close_matches
from functools import cached_property
from typing import Annotated, Any, Literal, NoReturn
from zlib import crc32

lazy from pyinfra.connectors.ssh import ConnectorData

from webha.ground.inventory import Node, list_site_hostnames
from webha.settings import further_sites, types
from webha.settings.commands import list_option_names
from webha.settings.configured_site import ConfiguredSite, DrupalRelease
from webha.settings.machines import MachineSettings
from webha.settings.retired import RETIRED_SETTINGS, describe_retired_setting, find_retired_setting_problems
from webha.settings.services import ServiceSettings
from webha.settings.site import SiteSettings, StagingSettings
from webha.settings.tables import SECRET_SETTINGS, SITE_KEYS
from webha.settings.validators import (
    ANY_VALUE_VALIDATOR,
    FORBIDDEN_CHARACTERS,
    Validator,
    accept_choices,
    accept_text,
    collect_field_validators,
    describe_oversized_value,
)
from webha_node.site.apps import APPS
from webha_node.site.model import Site
from webha_node.site.state_folders import LOCAL_REPOSITORY
from webha_node.system.hints import OptionHint
from webha_node.system.sites import FIRST_SITE, get_site_root
from webha_node.system.vip import MARKER_ADDRESS
from webha_node.web.account import Account

_FIRST_UID, _UID_COUNT = 50000, 10000  # the end of the range that Debian leaves to ordinary users
_CRON_MINUTES = {"wordpress": 1, "drupal": 15, "php": 15}  # WordPress's scheduled posts and actions wait for cron
_PAGE_CACHE_SECONDS = 5
_WORDPRESS_HOSTS = ("wordpress.org", "api.wordpress.org", "downloads.wordpress.org", "downloads.w.org")


class TaskOptions:
    """Options that tasks take on the command line (``--data``). They are not in group_data/all.py."""

    layer: Any = None
    confirm: Any = None
    report: Any = None
    html: Any = None
    recheck: bool = False
    takeover: bool = False
    # The first values are for tasks/rotate.py, the last for tasks/restore.py. Both accept "database".
    part: Annotated[
        str | None, accept_choices("certificates", "ca", "acme", "corosync", "database", "all", "files", "settings")
    ] = None
    release: Any = None
    database: Any = None
    files: Any = None
    private: Any = None
    max_delete: Annotated[str | None, accept_text(r"[0-9]{1,9}", "a number of files")] = None
    to: Any = None
    run: Any = None
    point: Annotated[str | None, accept_text(r"[0-9a-f]{8,64}|latest", "the id of a restore point, or latest")] = None
    table: Annotated[str | None, accept_text(r"[^`/\\\x00-\x1f]{1,64}", "the name of a table")] = None
    path: Annotated[str | None, accept_text()] = None
    until: Annotated[
        str | None,
        accept_text(
            r"\d{4}-\d\d-\d\d [0-2]\d:[0-5]\d(:[0-5]\d)?", "a time by the nodes' clocks such as 2026-11-25 12:00:00"
        ),
    ] = None
    before: bool = True
    check_pages: bool = True
    downgrade: bool = False
    force: bool = False
    empty_files: bool = False
    closed: bool = False
    message: Annotated[
        str, accept_text(f"[^{FORBIDDEN_CHARACTERS}]{{0,500}}", "a text of one line, 500 characters at most")
    ] = ""
    replace: bool = False
    live: bool = False
    # Options for maintenance and node replacement: the node, the reason, whether to reboot machines, and whether to
    # only report the pending work.
    node: Annotated[str | None, accept_text()] = None
    reason: Annotated[str, accept_text(r"[^\x00-\x1f\x7f]{0,200}", "a text of one line, 200 characters at most")] = ""
    reboot: bool | Literal["needed"] = "needed"
    dry: bool = False
    off: Annotated[str | None, accept_text()] = None  # tasks/recover.py: the lost nodes that are known to be off
    # Options of tasks/repair.py, with "path" and "dry".
    prefer: Annotated[str | None, accept_text()] = None
    contents: bool = False
    discard: bool = False
    origin: Any = None  # tasks/copy_site.py and promote.py, with "to"
    accept_missing_files: bool = False  # tasks/recover.py: go on with an unverified copy of the files


class Settings(TaskOptions, SiteSettings, ServiceSettings, MachineSettings, StagingSettings):
    """The immutable settings of one host, with those of one site. :attr:`by_site` leads to the other sites."""

    site_name = FIRST_SITE
    _data: Mapping[str, Any]

    def __init__(self, data: Mapping[str, Any], raw_values: Mapping[str, str] | None = None) -> None:
        """Read the settings from ``data``, using the default for each missing key.

        Nothing is validated here; see :func:`find_invalid_value_problems`. ``raw_values`` holds the command-line text
        of each value. The user's ``php_settings`` are merged over the defaults; an entry that is None is left to PHP.
        """
        vars(self).update(
            {
                key: key_validator.read(restore_raw_text(key, data[key], raw_values or {}))
                for key, key_validator in _ALL_VALIDATORS.items()
                if key in data
            }
        )
        vars(self)["_data"] = {**data, **vars(self)}
        if isinstance(user_php_settings := data.get("php_settings"), Mapping):
            merged = {**ServiceSettings.php_settings, **user_php_settings}
            vars(self)["php_settings"] = {key: value for key, value in merged.items() if value is not None}

    @cached_property
    def by_site(self) -> Mapping[str, Settings]:
        """The settings of each site by its name, beginning with the first site."""
        sites = {FIRST_SITE: self}
        for name in self.further_sites or ():
            data = further_sites.build_site_data(self._data, name)
            sites[name] = Settings(data)
            staging = {key: data[key] for key in _STAGING_VALIDATORS if key in data}
            vars(sites[name]).update(staging, site_name=name, by_site=sites)
        return sites

    def get_given_value(self, key: str) -> Any:
        """Return a setting as the user gave it, without merged defaults. If it was not given, return its default."""
        return self._data.get(key, getattr(Settings, key))

    @property
    def sites(self) -> list[ConfiguredSite]:
        return [settings.site for settings in self.by_site.values()]

    @property
    def has_several_sites(self) -> bool:
        return len(self.by_site) > 1

    @property
    def has_several_live_sites(self) -> bool:
        """True if a command needs a site's name. Otherwise it means the first site, and the others are staging."""
        return sum(settings.staging_of is None for settings in self.by_site.values()) > 1

    @property
    def cached_sites(self) -> list[Settings]:
        """The settings of the sites that have an object cache."""
        return [settings for settings in self.by_site.values() if settings.object_cache]

    @property
    def shared_sites(self) -> list[Settings]:
        """The settings of the sites whose anonymous pages all nodes render."""
        return [settings for settings in self.by_site.values() if settings.render_on_all_nodes]

    @property
    def page_cache_lifetime(self) -> int:
        """The seconds for which pages are cached. With 0, there is no page cache."""
        return _PAGE_CACHE_SECONDS if self.page_cache_seconds is None else self.page_cache_seconds

    @property
    def has_update_checks(self) -> bool:
        """True if the site asks its publishers for updates. A quiet site cannot reach them."""
        return self.update_checks and bool(self.site.app.program) and not self.site.is_quiet

    @property
    def has_php_proxy(self) -> bool:
        """True if HAProxy runs between Apache and PHP-FPM."""
        return self.client_limits or bool(self.shared_sites)

    def select_sites(self, requested: object, *, allow_all: bool = False) -> list[Settings]:
        """Return the settings of the site that the option ``site`` names. Raises ValueError rather than guess."""
        if allow_all and requested == further_sites.ALL_SITES:
            return list(self.by_site.values())
        if requested is None and not self.has_several_live_sites:
            return [self.by_site[FIRST_SITE]]
        if isinstance(requested, str) and requested in self.by_site:
            return [self.by_site[requested]]
        choices = ", ".join((*self.by_site, *[further_sites.ALL_SITES] * allow_all))
        problem = (
            "this cluster has several sites" if requested is None else f"there is no site {requested!r} in the settings"
        )
        if requested == further_sites.ALL_SITES:
            problem = "this command, with these options, works on one site at a time"
        raise ValueError(f"{problem}: name one with {OptionHint('site', 'NAME')} ({choices})")

    def locate_further_site(self, name: str) -> Site:
        """Return where a further site's data is, even if the settings no longer have that site."""
        database = further_sites.get_database_name(name)
        return Site(get_site_root(self.volume_mount, name), self.active_address, database, database)

    @property
    def volume_mount(self) -> str:
        """The volume's mount point."""
        return str(self.site_mount_point)

    @cached_property
    def site(self) -> ConfiguredSite:
        """The site that these settings describe."""
        folders = {**APPS[self.app].extension_folders, **self.writable_folders}
        return ConfiguredSite(
            root=get_site_root(self.volume_mount, self.site_name),
            vip=self.active_address,
            database=self.site_database_name,
            user=self.site_database_user,
            hosts=" ".join((self.server_name, *self.server_aliases)),
            app=APPS[self.app],
            source=self.site_source,
            reference=self.site_ref,
            folder=self.site_folder or "",
            language=self.site_language or "",
            build_command=self.site_build,
            database_commands=self.site_database_commands,
            after_commands=self.site_after_commands,
            url=f"{'https' if self.has_trusted_certificate else 'http'}://{self.server_name}/",
            release=DrupalRelease(
                archive=self.drupal_archive,
                checksum=self.site_checksum,
                version=self.drupal_version,
                insecure=self.drupal_insecure,
                feed=self.drupal_feed,
                fallbacks=self.drupal_releases,
            ),
            releases_to_keep=self.site_keep,
            writable_folders={folder: kind for folder, kind in folders.items() if kind is not None},
            trusted_hosts=self.site_trusted_hosts,
            cron_minutes=self.site_cron_minutes or _CRON_MINUTES[APPS[self.app].family],
            install=self.site_install and self.staging_of is None,
            profile=self.drupal_profile,
            title=self.site_title or self.server_name,
            admin=self.site_admin,
            admin_mail=self.site_admin_mail,
            account=Account(self.site_name),
            label=self.site_name if self.has_several_sites else "",
            uid=self.site_uid or _FIRST_UID + crc32(self.site_name.encode()) % _UID_COUNT,
            staging_of=self.staging_of,
            staging_allow=(*self.staging_allow, *(_WORDPRESS_HOSTS if self.staging_editable else ())),
            is_editable=self.staging_editable,
            php_version=self.php_version,
            is_quiet=self.site_quiet or self.staging_of is not None,
        )

    @property
    def repository(self) -> str | None:
        """The location of the restore points, or None if the owner has declined them."""
        return (self.backup_target or f"{self.volume_mount}/{LOCAL_REPOSITORY}") if self.backups else None

    @property
    def has_local_repository(self) -> bool:
        return self.backups and self.backup_target is None

    @property
    def site_brick(self) -> str:
        """The site's folder on a node's brick."""
        return get_site_root(self.gluster_brick, self.site_name)

    @property
    def site_address(self) -> str:
        """The host name or address under which the nodes request the site. Addresses lead to the first site."""
        return (self.vip if self.site_name == FIRST_SITE else None) or self.server_name

    @property
    def active_address(self) -> str:
        """The address that Pacemaker puts on the active node: the virtual IP, or a loopback marker without one."""
        return self.vip or MARKER_ADDRESS

    @property
    def active_interface(self) -> str | None:
        """The interface for ``active_address``, or None if it is the one with the node's own address."""
        return self.vip_interface if self.vip else "lo"

    @property
    def active_url_port(self) -> int | None:
        """The port of the health URL, or None if the nodes reach the active node at the virtual IP instead."""
        return self.active_port if self.active_interface else None

    @property
    def http_proxies(self) -> Sequence[str]:
        """The proxies whose X-Forwarded headers are trusted. A proxy that only forwards TCP passes on forged ones."""
        return () if self.proxy_protocol else self.trusted_proxies

    @property
    def manages_fencing(self) -> bool:
        """True if the settings describe fence devices or SBD."""
        return bool(self.fencing or self.sbd_nodes)

    @property
    def is_fencing_enabled(self) -> bool:
        """True if Pacemaker is to fence, with managed devices or the owner's."""
        return self.stonith_enabled or self.manages_fencing

    @property
    def has_trusted_certificate(self) -> bool:
        """True if the site's certificate comes from a CA that browsers know."""
        return self.https in ("acme", "files")

    @property
    def trusts_allocated_ip(self) -> bool:
        """True if OpenStack chooses the floating IP, so that it is unknown until the end of a deploy."""
        return self.openstack_cloud is not None and not self.floating_ip

    @property
    def dns_names(self) -> list[str]:
        """``server_name`` and ``server_aliases`` in lower case, without duplicates and IP addresses."""
        names = dict.fromkeys(name.lower() for name in (self.server_name, *self.server_aliases))
        return [name for name in names if not name.replace(".", "").isdigit()]

    @property
    def all_dns_names(self) -> list[str]:
        """The ``dns_names`` of all sites."""
        return [name for settings in self.by_site.values() for name in settings.dns_names]

    @property
    def local_site_names(self) -> list[str]:
        """The sites' names that the nodes resolve to themselves.

        A name that is also the host of another service, such as the mail relay, is left to DNS.
        """
        is_behind_tls_proxy = bool(self.http_proxies) and not self.has_trusted_certificate
        if self.resolve_site_locally is False or (self.resolve_site_locally is None and is_behind_tls_proxy):
            return []
        services = (self.site_mail_relay, self.backup_target, self.alert_url, self.alert_alive_url, self.acme_directory)
        hosts = {word for service in services if service for word in re.split(r"[/:@]", service.lower())}
        return [name for name in self.all_dns_names if name not in hosts]

    @property
    def certificate_names(self) -> list[str]:
        """The names and addresses that the self-signed certificate covers, with the common name first."""
        names = (self.server_name, self.vip, self.floating_ip, *self.server_aliases, self.vip6)
        further_names = (name for site in self.sites[1:] for name in site.hosts.split())
        return [name for name in dict.fromkeys((*names, *further_names)) if name]

    def list_site_hosts(self, nodes: Iterable[Node]) -> list[str]:
        """Return all host names and addresses under which the site can be requested."""
        if self.site_name != FIRST_SITE:
            return [self.server_name, *self.server_aliases]
        hosts = list_site_hostnames(nodes, self.active_address, self.floating_ip, self.server_name)
        return [*hosts, *self.server_aliases, *([f"[{self.vip6}]"] if self.vip6 else [])]

    def __setattr__(self, name: str, value: object) -> NoReturn:
        """Raise AttributeError, because settings are read-only."""
        raise AttributeError(f"{name} is set in group_data or with --data")


VALIDATORS = collect_field_validators(MachineSettings, ServiceSettings, SiteSettings)
_TASK_OPTION_VALIDATORS = collect_field_validators(TaskOptions)
_STAGING_VALIDATORS = collect_field_validators(StagingSettings)
# An option that TaskOptions lacks counts only on the command line, because an inventory may use its name otherwise.
TASK_OPTION_NAMES = tuple(dict.fromkeys((*_TASK_OPTION_VALIDATORS, "wait", *list_option_names())))
_ALL_VALIDATORS = {**VALIDATORS, **_TASK_OPTION_VALIDATORS}


def restore_raw_text(key: str, value: Any, raw_values: Mapping[str, str]) -> Any:
    """Return the raw command-line text instead of the parsed value if the setting expects a string.

    pyinfra parses 01234567 as 1234567, 1234e567 as infinity, and true as True (pyinfra_cli/util.py, parse_cli_arg).
    """
    if key not in raw_values or isinstance(value, str):
        return value
    validator, text = _ALL_VALIDATORS[key], raw_values[key]
    if validator is ANY_VALUE_VALIDATOR:  # a task option that holds a name or a path
        return text if isinstance(value, (int, float)) else value
    return text if not validator.fits(value) and validator.fits(text) else value


def find_unknown_key_problems(command_line_keys: Iterable[str], inventory_keys: Iterable[str] = ()) -> list[str]:
    """Return a message for each key that is not a known setting.

    A command-line key must be a setting, a task option, an SSH option or one of ``inventory_keys``, the keys in the
    user's inventory and group_data. Users may keep data of their own there, so such a key is reported only if it is
    spelled almost like a setting that they have not set.
    """
    user_keys = set(inventory_keys)
    known = {*VALIDATORS, *RETIRED_SETTINGS, *TASK_OPTION_NAMES, "address", *ConnectorData.__annotations__, *user_keys}
    unknown = [key for key in command_line_keys if key not in known and not key.startswith("_")]
    problems = [_describe_unknown_key(key, (*VALIDATORS, *TASK_OPTION_NAMES)) for key in unknown]
    for key in sorted(user_keys - set(VALIDATORS) - set(RETIRED_SETTINGS) - set(TASK_OPTION_NAMES)):
        suggestions = get_close_matches(key, VALIDATORS, 1, 0.85)
        if suggestions and suggestions[0] not in user_keys:
            problems.append(f"{key}: no such setting, did you mean {suggestions[0]}?")
    return problems


def _describe_unknown_key(key: str, known: Iterable[str]) -> str:
    if suggestions := get_close_matches(key, known, 1):
        return f"{key}: no such setting, did you mean {suggestions[0]}?"
    return f"{key}: no such setting; docs/data.md names them all"


def find_invalid_value_problems(data: Mapping[str, Any], raw_values: Mapping[str, str] | None = None) -> list[str]:
    """Return a message for each value in ``data`` that has the wrong type or is out of range.

    ``raw_values`` holds the command-line text of each value.
    """
    problems = find_retired_setting_problems(data) + _check_values(data, _ALL_VALIDATORS, raw_values)
    for name, entry in () if problems else (data.get("further_sites") or {}).items():
        problems += [f"further_sites, {name!r}: {problem}" for problem in _check_further_site(name, entry)]
    return problems


def _check_further_site(name: object, entry: Mapping[str, Any]) -> list[str]:
    if not types.SITE_NAME_VALIDATOR.fits(name):
        return [f"this cannot be a site's name: allowed is {types.SITE_NAME_VALIDATOR.allowed}"]
    if name in (FIRST_SITE, further_sites.ALL_SITES):
        return [f"this name means {'the first site' if name == FIRST_SITE else 'all sites'}: choose another"]
    problems = [] if "server_name" in entry else ["server_name is missing: give the site's host name"]
    for key in (key for key in entry if key not in SITE_KEYS):
        if key in RETIRED_SETTINGS:
            problems.append(describe_retired_setting(key))
        elif key in VALIDATORS:
            problems.append(f"{key} cannot be set for a further site: remove it here (docs/several-sites.md)")
        else:
            problems.append(_describe_unknown_key(str(key), SITE_KEYS))
    return problems or _check_values(entry, VALIDATORS | _STAGING_VALIDATORS, None)


def _check_values(
    data: Mapping[str, Any], validators: Mapping[str, Validator], raw_values: Mapping[str, str] | None
) -> list[str]:
    problems = []
    for key, validator in validators.items():
        if key not in data or validator is ANY_VALUE_VALIDATOR:  # such as a long run= for drush, or the user's own data
            continue
        value = restore_raw_text(key, data[key], raw_values or {})
        if size_problem := describe_oversized_value(value):
            problems.append(f"{key} holds {size_problem}")
        elif not validator.fits(value):
            may_have_login = key == "backup_target" and re.search(r":.*:.*@", repr(value))
            is_secret = (key in SECRET_SETTINGS or may_have_login) and isinstance(value, (str, list, tuple, Mapping))
            shown = "not shown here" if is_secret else repr(value)
            problems.append(
                f"{key} is {shown}: allowed is {validator.allowed}{_suggest_correction(key, value, validator)}"
            )
    return problems


def _suggest_correction(key: str, value: Any, validator: Validator) -> str:
    if isinstance(value, float) and validator.fits(str(value)):
        return "; write it in quotes, because Python reads a number such as 1.10 as 1.1"
    if isinstance(value, int) and not isinstance(value, bool) and validator.fits(str(value)):
        return f'; write it in quotes: {key} = "{value}"'
    if isinstance(value, tuple) and len(value) == 1 and validator.fits(value[0]):
        return "; remove the comma at the end of its line"
    return ""
