"""The main loop of webha-acme, which runs on every node.

Only the active node orders, because the CA's requests arrive there. It stores the result on the volume, which is
writable only with quorum and is part of every restore point. Each node keeps a copy on its own disk, so that Apache
starts without the volume. The newer of the two copies replaces the other.
"""

import json
import time
from contextlib import AbstractContextManager, suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from webha_node.acme import dehydrated, dns_check, missing_names, report, schedule
from webha_node.acme.bundle import Bundle, OpensslError, format_bundle, parse_bundle, read_bundle
from webha_node.acme.schedule import OrderState
from webha_node.system import files, vip
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint
from webha_node.web import apache

LOCAL_BUNDLE_PATH = Path("/var/lib/webha/acme/site.pem")
SHARED_DIR_NAME = ".webha-acme"
POLL_SECONDS = 10.0
RECHECK_SECONDS = 30.0  # Between two checks of DNS and the CA while an order is needed.


@dataclass(frozen=True)
class Values:
    """Settings of webha-acme. ``names`` and the cluster's own ``addresses`` are separated by spaces."""

    vip: str
    root: str
    names: str
    addresses: str
    directory: str


class CertificateManager:
    """This node's part in ordering and distributing the certificate."""

    def __init__(self, values: Values) -> None:
        self.values, self.names = values, values.names.split()
        self.shared_dir = Path(values.root, SHARED_DIR_NAME)
        self._checked_at = float("-inf")
        self._reloaded_for: Bundle | None = None

    def run_once(self) -> report.AcmeReport:
        """Exchange the certificate with the volume, order one if needed, and make Apache serve it."""
        try:
            return self._manage_certificate()
        except OpensslError as error:
            return report.AcmeReport(problem=str(error))

    def _manage_certificate(self) -> report.AcmeReport:
        try:
            with _lock_certificate():
                state = self._update_from_volume()
        except OSError as error:
            state = OrderState(waiting=f"the volume is not available: {error}")
        current = read_bundle(LOCAL_BUNDLE_PATH)
        if current is not None:
            self._reload_apache_if_outdated(current)
        overdue = missing_names.list_overdue_names(
            LOCAL_BUNDLE_PATH.with_name("names.json"), self.names, current.names if current else (), time.time()
        )
        return report.build_report(current, state, time.time(), overdue)

    def renew_now(self) -> Bundle:
        """Order a certificate whatever the schedule says, and return it.

        Raises OrderError, OpensslError or OSError.
        """
        if not self._has_site():
            raise dehydrated.OrderError(f"the site's volume is not available: run {TaskHint('status')}")
        with _lock_certificate():
            previous = self._exchange_bundles()
            state = self._order_if_possible(previous, replace(self._read_state(), error=""), force=True)
            current = read_bundle(LOCAL_BUNDLE_PATH)
        if current is None or current == previous:
            raise dehydrated.OrderError(state.reason)
        return current

    def _has_site(self) -> bool:
        # Without a site, the directory would be mistaken for foreign content, or would land below the mount point.
        return Path(self.values.root, ".webha-release").exists()

    def _update_from_volume(self) -> OrderState:
        if not self._has_site():
            return OrderState(waiting="waiting for the site's volume")
        current, state = self._exchange_bundles(), self._read_state()
        if not vip.is_vip_local(self.values.vip):
            return state
        is_due = schedule.is_renewal_due(current, self.values.directory, time.time())
        if current is not None and not is_due and current.names.issuperset(self.names):
            return self._write_state(OrderState(attempted_at=state.attempted_at))
        if time.monotonic() - self._checked_at < RECHECK_SECONDS:
            return state
        self._checked_at = time.monotonic()
        return self._order_if_possible(current, state)

    def _exchange_bundles(self) -> Bundle | None:
        """Copy the newer of the local and the shared bundle over the other, and return it."""
        bundles = {path: read_bundle(path) for path in (self.shared_dir / "site.pem", LOCAL_BUNDLE_PATH)}
        newest = max(filter(None, bundles.values()), key=lambda bundle: bundle.ordered_at, default=None)
        for path, bundle in bundles.items():
            if newest is not None and bundle != newest:
                _write_private_file(path, newest.text)
                print(f"stored the certificate for {', '.join(sorted(newest.names))} in {path}", flush=True)
        return newest

    def _order_if_possible(self, current: Bundle | None, state: OrderState, *, force: bool = False) -> OrderState:
        directory, own_addresses = self.values.directory, self._list_own_addresses()
        problems = {name: dns_check.describe_name_problem(name, own_addresses) for name in self.names}
        reachable = [name for name, problem in problems.items() if not problem]
        names = schedule.choose_names(current, self.names, reachable, directory, time.time(), force=force)
        ca_problem = dehydrated.describe_ca_problem(directory) if names else ""
        state = replace(state, waiting="; ".join(filter(None, (*problems.values(), ca_problem))))
        request = " ".join((directory, *names))
        if not names or ca_problem or not (force or state.can_order(request, time.time())):
            return self._write_state(state)
        # Record a failure first, so that the next active node also waits if this one loses power.
        failures = state.failures if request == state.request else 0
        started = OrderState(request, time.time(), failures, state.error, state.waiting)
        self._write_state(replace(started, failures=failures + 1))
        errors = self._order_usable_names(current, names, force=force)
        return self._write_state(replace(started, failures=failures + 1 if errors else 0, error="; ".join(errors)))

    def _order_usable_names(self, current: Bundle | None, names: list[str], *, force: bool) -> list[str]:
        """Order ``names``, and again without those that the CA refuses. Return a message for each failed order."""
        errors: list[str] = []
        while names:
            print(f"ordering a certificate for {', '.join(names)}", flush=True)
            try:
                self._order(names)
                break
            except (dehydrated.OrderError, ValueError, OSError) as error:
                output = error.output if isinstance(error, dehydrated.OrderError) else ""
                if not (refused := dehydrated.list_refused_names(output, names)):
                    return [*errors, f"the last order failed: {error}"]
                errors.append(f"the CA refused {', '.join(refused)}: {error}")
            usable = set(names).difference(refused)
            names = schedule.choose_names(current, self.names, usable, self.values.directory, time.time(), force=force)
        return errors

    def _order(self, names: list[str]) -> None:
        key, chain = dehydrated.order_certificate(
            names, self.values.directory, self.shared_dir / "accounts", lambda: vip.is_vip_local(self.values.vip)
        )
        bundle = parse_bundle(format_bundle(key, chain, self.values.directory, time.time()))
        for path in (LOCAL_BUNDLE_PATH, self.shared_dir / "site.pem"):
            _write_private_file(path, bundle.text)

    def _list_own_addresses(self) -> list[str]:
        addresses = self.values.addresses.split()
        with suppress(FileNotFoundError):
            addresses += vip.FLOATING_IP_PATH.read_text().split()[-1:]
        return addresses

    def _read_state(self) -> OrderState:
        try:
            return OrderState(**json.loads((self.shared_dir / "state.json").read_text()))
        except (FileNotFoundError, ValueError, TypeError):
            return OrderState()

    def _write_state(self, state: OrderState) -> OrderState:
        if state != self._read_state():
            _write_private_file(self.shared_dir / "state.json", json.dumps(asdict(state)))
        return state

    def _reload_apache_if_outdated(self, current: Bundle) -> None:
        """Reload Apache, at most once for each certificate, if it serves another one."""
        if self._reloaded_for == current:
            return
        try:
            is_outdated = apache.fetch_served_certificate(self.names[0]) != current.der
        except OSError:
            return  # Apache reads the file when it starts.
        if is_outdated:
            if run("apache2ctl", "-t", seconds=30).returncode != 0:
                return  # A reload would stop Apache. The status reports the broken configuration.
            apache.reload_apache()
        self._reloaded_for = current


def _lock_certificate() -> AbstractContextManager[None]:
    """Keep the service and a forced renewal on this node from ordering at the same time."""
    path = LOCAL_BUNDLE_PATH.with_name("lock")
    path.parent.mkdir(mode=0o700, exist_ok=True)
    return files.hold_local_lock(path)


def _write_private_file(path: Path, text: str) -> None:
    path.parent.mkdir(mode=0o700, exist_ok=True)
    files.write_atomically(path, text, 0o600)


def main(values: Values) -> None:
    """Manage the certificate forever, and log the report whenever it changes."""
    files.ensure_readable_directory(dns_check.CHALLENGE_DIR)
    files.ensure_readable_directory(LOCAL_BUNDLE_PATH.parents[1])
    manager, previous = CertificateManager(values), None
    while True:
        current = manager.run_once()
        report.write_report(current)
        if current != previous:
            print("; ".join(filter(None, (current.summary, current.problem))), flush=True)
        previous = current
        time.sleep(POLL_SECONDS)
