"""Apache: what runs, with which configuration."""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

from webha.ground.forms import AsJson

PHP_VERSIONS: Mapping[int, str] = {12: "8.2", 13: "8.4"}  # of Debian's releases

UNIT = "apache2.service"
PROCESSES, THREADS = "mpm_prefork", frozenset({"mpm_event", "mpm_worker"})  # mod_php needs processes
_FPM_MODULES = ("mpm_event", "proxy", "proxy_fcgi", "http2")
_CACHE_MODULES = ("cache", "cache_socache", "socache_shmcb", "buffer", "filter", "env")

_ACCESS_MODULES = ("alias", "setenvif")  # enabled by default in Debian

AGENT = "/usr/lib/ocf/resource.d/webha/apache"  # ours, ocf:webha:apache


@dataclass(frozen=True)
class Server(AsJson):
    """Apache on one node. Times are seconds since 1970."""

    installed: bool
    running: bool
    modules: frozenset[str]
    sites: frozenset[str]
    loaded_at: float | None  # None: it is not running, or does not tell
    changed_at: float
    confs: frozenset[str] = frozenset()  # configuration that is enabled beside the sites
    handed: bool | None = None  # systemd's unit is handed to the cluster; None: unknown
    mpm: str | None = None  # of processes or threads, in the running server; None: not told

    @property
    def of_another_kind(self) -> bool:
        """Whether the running server has another MPM than the one on disk: a reload would end it ("cannot be changed during restart")."""
        return self.running and self.mpm is not None and self.mpm not in self.modules

    @property
    def stale(self) -> bool:
        """Whether a configuration file is newer than the configuration that the running server has read."""
        return self.running and (self.loaded_at is None or self.changed_at > self.loaded_at)


# What systemd says of a unit that is the cluster's: see templates/apache/apache2.service.conf.j2.
_HANDED = {"Type": "oneshot", "ActiveState": "active", "SubState": "exited", "UnitFileState": "enabled"}


def handed(shown: str) -> bool | None:
    """Whether ``systemctl show`` tells of a unit that is handed to the cluster; None where it tells nothing."""
    values = dict(line.split("=", 1) for line in shown.splitlines() if "=" in line)
    return None if not values.keys() >= _HANDED.keys() else {key: values[key] for key in _HANDED} == _HANDED


def running_mpm(status: str) -> str | None:
    """Return the module of processes or threads that the running Apache has (``mpm_event``), from ``server-status?auto``."""
    found = re.search(r"^ServerMPM: (\w+)$", status, re.MULTILINE)
    return f"mpm_{found[1].lower()}" if found else None


def modules(
    asked: Iterable[str],
    debian: int,
    *,
    encrypted: bool = False,
    fpm: bool = False,
    cached: bool = False,
    proxied: bool = False,
) -> tuple[str, ...]:
    """Return the modules to enable: those ``asked`` for, and those that the access rules, PHP and the features in use need."""
    php = _FPM_MODULES if fpm else (PROCESSES, f"php{PHP_VERSIONS[debian]}")
    features = ("ssl",) * encrypted + _CACHE_MODULES * cached + ("remoteip",) * proxied
    return tuple(dict.fromkeys((*asked, *_ACCESS_MODULES, *php, *features)))


def find_conflicting_modules(desired: Collection[str]) -> frozenset[str]:
    """Return the modules that cannot be enabled beside the ``desired`` MPM."""
    if PROCESSES in desired:
        return THREADS.difference(desired)
    if "mpm_event" in desired:
        return frozenset({PROCESSES, "mpm_worker", *(f"php{version}" for version in PHP_VERSIONS.values())})
    return frozenset()


def started_at(status: str, now: float) -> float | None:
    """Return when the running Apache was started, from ``server-status?auto``.

    A graceful reload does not reset the uptime (seen on 2.4). RestartTime is in local time, which daylight saving shifts.
    """
    found = re.search(r"^ServerUptimeSeconds: (\d+)$", status, re.MULTILINE)
    return now - int(found[1]) if found else None


def own_rules(path: str | None) -> str:
    """Return the lines of a file on the control machine for the site's virtual hosts; empty without one. Raises ValueError."""
    if path is None:
        return ""
    try:
        return Path(path).expanduser().read_text(encoding="utf-8").rstrip()
    except (OSError, UnicodeDecodeError) as error:
        raise ValueError(f"{path} (apache_rules): cannot be read on this machine ({error})") from error


def mail(relay: str | None, sender: str) -> dict[str, str]:
    """Return PHP's setting by which mail leaves (msmtp(1)): to ``relay``, a host with or without a port; encrypted where the relay offers it at 587.

    Nothing where there is no relay: PHP then finds no program, and says so. Raises ValueError for a ``sender`` that a shell would read otherwise.
    """
    if relay is None:
        return {}
    if quote(sender) != sender:
        raise ValueError(
            f"drupal_admin_mail {sender!r} has characters that the mail command (site_mail_relay) cannot take: use a plainer address"
        )
    server, _, port = relay.partition(":")
    words = ["/usr/bin/msmtp", f"--host={server}", f"--port={port or 25}", f"--from={sender}", "--timeout=20"]
    words += ["--tls=on", "--tls-trust-file=system"] if port == "587" else ["--tls=off"]
    return {"sendmail_path": " ".join((*words, "-t"))}
