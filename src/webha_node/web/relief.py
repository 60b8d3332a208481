"""A second PHP-FPM that takes a site's new requests for a while.

PHP-FPM's reload either ends the running requests or makes all others wait for the longest. The relief master has the
site's settings and sandbox. Its socket is renamed over the site's, which Apache and HAProxy open for each request.
"""

import os
import re
import shlex
from collections.abc import Generator, Mapping
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from webha_node.system.commands import run, wait_until
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import add_label
from webha_node.web import fpm
from webha_node.web.account import Account

REQUEST_TIMEOUT_SECONDS = 900.0  # for the running requests to finish
_START_TIMEOUT_SECONDS = 90.0
_RELIEF_SOCKET, _PARKED_SOCKET = "/run/php/webha-relief.sock", "/run/php/webha-parked.sock"
_POOL_PATTERN = re.compile(r"^\[webha\]\n(?:(?!\[).*\n)*", re.MULTILINE)
# The unit's settings that do not concern how it is started and supervised.
_INHERITED_PATTERN = re.compile(r"^(?!Exec|Restart|Watchdog|PIDFile|Notify|Type)\w+=.*", re.MULTILINE)


@dataclass(frozen=True)
class Master:
    """A site's PHP-FPM, or with an empty ``label`` Debian's, which has only the health pages."""

    label: str
    unit: str
    program: str
    pools: Path
    pid_file: Path

    def read_pool(self) -> str:
        """Return the configuration of the site's pool, or "" if this master runs no site."""
        match = _POOL_PATTERN.search(self.pools.read_text(encoding="utf-8"))
        return match[0] if match else ""

    def read_load_time(self) -> int | None:
        """Return when the master read its configuration, or None during a reload."""
        try:
            return self.pid_file.stat().st_mtime_ns
        except FileNotFoundError:  # a reload removes the file, and then writes it again
            return None


def find_master(label: str) -> Master:
    if label:
        folder, pid_file = Account(label).config_dir, Path(add_label(fpm.SITE_PID_FILE, label))
        unit = add_label(fpm.SITE_UNIT, label)
        return Master(label, unit, str(folder / fpm.LAUNCHER_FILE), folder / "fpm.conf", pid_file)
    unit = fpm.list_units()[0]
    version = unit.removeprefix("php").removesuffix("-fpm.service")
    pools = Path(f"/etc/php/{version}/fpm/pool.d/webha.conf")
    return Master("", unit, f"/usr/sbin/php-fpm{version}", pools, Path(f"/run/php/php{version}-fpm.pid"))


def reload_master(master: Master, *, is_serving: bool) -> None:
    """Reload a master after its running requests have finished. Raises ChangeError."""
    check = run(master.program, "-t", seconds=_START_TIMEOUT_SECONDS)  # a reload would terminate the master
    if check.returncode != 0:
        raise ChangeError(f"{master.unit} rejects its settings: {' '.join(check.stderr.split())}")
    with relieve_master(master) if is_serving and master.read_pool() else nullcontext():
        _reload_when_idle(master)


def _reload_when_idle(master: Master) -> None:
    wait_for_requests(master.unit, fpm.get_socket_path(master.label))
    loaded_at = master.read_load_time()
    run("systemctl", "reload", master.unit, seconds=_START_TIMEOUT_SECONDS)
    if not wait_until(lambda: master.read_load_time() not in (None, loaded_at), _START_TIMEOUT_SECONDS, 0.05):
        raise ChangeError(f"{master.unit} did not read its configuration: see journalctl -u {master.unit}")


def wait_for_requests(unit: str, socket_path: str) -> None:
    """Wait until a master that gets no new requests has finished its own. Raises ChangeError."""
    is_idle = wait_until(lambda: not fpm.list_connections(socket_path), 2, 0.05)
    if not is_idle:
        print(f"waiting for the running requests of {unit}", flush=True)
        is_idle = wait_until(lambda: not fpm.list_connections(socket_path), REQUEST_TIMEOUT_SECONDS, 0.2)
    # A script can go on after its answer, as Drupal's do to send mail.
    master = int(run("systemctl", "show", "--value", "-p", "MainPID", unit).stdout.strip() or 0)
    workers = [Path(f"/proc/{pid}") for pid in fpm.retire_workers(master)] if is_idle and master else []
    if not is_idle or not wait_until(lambda: not any(map(Path.exists, workers)), REQUEST_TIMEOUT_SECONDS, 0.05):
        raise ChangeError(
            f"requests to {unit} are still running after {REQUEST_TIMEOUT_SECONDS / 60:.0f} minutes. Run this again "
            f"later, or first end them with: systemctl restart {unit}"
        )


@contextmanager
def relieve_master(master: Master, overrides: Mapping[str, str] | None = None) -> Generator[None]:
    """Send the site's new requests to a relief master during the block. Raises ChangeError.

    ``overrides`` are the texts that it reads instead of some files.
    """
    unit, public = f"webha-relief-{master.label}.service", Path(fpm.get_socket_path(master.label))
    own, parked = (Path(add_label(path, master.label)) for path in (_RELIEF_SOCKET, _PARKED_SOCKET))
    run("systemctl", "stop", unit, seconds=_START_TIMEOUT_SECONDS)  # one that a killed job has left
    with TemporaryDirectory(prefix="webha-relief-", dir="/run") as folder:
        pool = re.sub(r"(?m)^listen = .*", f"listen = {own}", master.read_pool())
        Path(folder, "fpm.conf").write_text(f"[global]\nerror_log = syslog\nlog_level = warning\n{pool}", "utf-8")
        # However it ends, the site gets its own socket back.
        properties = [*_list_inherited_settings(master), f"ExecStopPost=-/bin/mv -f {parked} {public}", "Type=notify"]
        for number, (path, text) in enumerate((overrides or {}).items()):
            Path(folder, str(number)).write_text(text, "utf-8")
            properties.append(f"BindReadOnlyPaths={folder}/{number}:{path}")
        command = (master.program, "--nodaemonize", "--fpm-config", f"{folder}/fpm.conf")
        options = (f"--unit={unit}", *(f"--property={setting}" for setting in properties))
        if run("systemd-run", "--quiet", "--collect", *options, *command, seconds=_START_TIMEOUT_SECONDS).returncode:
            raise ChangeError(f"PHP-FPM does not start with these settings: see journalctl -u {shlex.quote(unit)}")
    os.link(public, parked)
    own.rename(public)
    try:
        yield
    finally:
        parked.rename(public)
        wait_for_requests(unit, str(own))
        run("systemctl", "stop", unit, seconds=_START_TIMEOUT_SECONDS)


def _list_inherited_settings(master: Master) -> list[str]:
    text = run("systemctl", "cat", master.unit).stdout
    sections = re.findall(r"^\[Service\]\n((?:(?!\[).*\n)*)", text, re.MULTILINE)
    return _INHERITED_PATTERN.findall("".join(sections))
