"""Reload or restart a site's PHP-FPM. Its pages must work with other settings or another PHP version."""

import time
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from webha_node.site.application import Application
from webha_node.site.layout import LayoutError
from webha_node.site.model import Site, select_site
from webha_node.site.page_checks import PageCheck
from webha_node.system.commands import run
from webha_node.system.files import write_atomically
from webha_node.system.hints import OptionHint
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import FIRST_SITE, add_label
from webha_node.system.vip import is_vip_local
from webha_node.upkeep.services import STOP_TIMEOUT_SECONDS
from webha_node.upkeep.values import UpkeepError, UpkeepRefusedError, Values, require_success
from webha_node.values import load_values
from webha_node.web import fpm, proxy, relief
from webha_node.web.account import Account


def reload_php(values: Values, label: str) -> str:
    """Make the PHP-FPM of the account ``label`` load its configuration, without ending a request."""
    with _decline_shared_pages(label or FIRST_SITE):
        relief.reload_master(relief.find_master(label), is_serving=is_vip_local(values.vip))
    return ""


def try_php_settings(_: Values, label: str, path: str, text: str, check_paths: Sequence[str]) -> str:
    """Refuse if a page that works now fails with ``text`` in the place of the file ``path``. Nothing is changed."""
    site, master = label or FIRST_SITE, relief.find_master(label)
    with _decline_shared_pages(site):
        if not master.read_pool() or not (pages := _find_working_pages(site, check_paths)):
            return ""
        try:
            with relief.relieve_master(master, {path: text}):
                failures = pages.list_failures()
        except ChangeError as error:
            failures = [str(error)]
    if failures:
        raise UpkeepRefusedError(
            f"the site {site} fails with the new PHP settings or extensions: {', '.join(failures)}. Correct "
            f"php_settings, or add {OptionHint('check_pages', False)}"
        )
    return ""


def restart_php(_: Values, sites: Sequence[str]) -> str:
    """Restart each site's PHP-FPM, unless its configuration is invalid. Raises UpkeepError."""
    for site in sites:
        account = Account(site)
        check = run(str(account.config_dir / fpm.LAUNCHER_FILE), "-t", seconds=STOP_TIMEOUT_SECONDS)
        require_success(check, f"PHP-FPM rejects the settings of the site {site}")
        with _decline_shared_pages(site):
            if failures := _restart_master(account):
                raise UpkeepError(f"the site {site}: {failures[0]}")
    return ""


def switch_php(_: Values, site: str, version: str, check_paths: Sequence[str]) -> str:
    """Run the site with the PHP ``version``. Raises UpkeepError, after going back, if a page no longer works."""
    account = Account(site)
    previous = account.php_version_file.read_text().strip() if account.php_version_file.exists() else ""
    with _decline_shared_pages(site):
        pages = _find_working_pages(site, check_paths)
        failures = _restart_with_version(account, version) or (pages.list_failures() if pages else [])
        if failures:
            raise UpkeepError(", ".join(failures + _restart_with_version(account, previous)))
    return ""


def _find_working_pages(name: str, paths: Sequence[str]) -> PageCheck | None:
    """Return a check of the pages that work now, or None if the site is not set up yet."""
    try:
        site = select_site(load_values(Site, "site"), name)
        return PageCheck(Application(site), paths, print, is_code_unchanged=True)
    except (ChangeError, LayoutError):
        return None


def _restart_with_version(account: Account, version: str) -> list[str]:
    """Return the failure, if there is one."""
    if version:
        write_atomically(account.php_version_file, f"{version}\n", 0o644)
    else:
        account.php_version_file.unlink(missing_ok=True)
    return _restart_master(account)


def _restart_master(account: Account) -> list[str]:
    """Return the failure, if there is one."""
    unit = add_label(fpm.SITE_UNIT, account.label)
    if not is_vip_local(load_values(Site, "site").vip):  # otherwise new requests keep coming
        relief.wait_for_requests(unit, fpm.get_socket_path(account.label))
    has_failed = run("systemctl", "restart", unit, seconds=STOP_TIMEOUT_SECONDS).returncode != 0
    return [f"its PHP-FPM does not start (journalctl -u {unit})"] if has_failed else []


@contextmanager
def _decline_shared_pages(site: str) -> Generator[None]:
    """With render_on_all_nodes, keep the active node from sending the site's pages here."""
    page = Path(add_label(proxy.CHECK_PAGE, site))
    hidden = page.with_suffix(".off")
    with suppress(FileNotFoundError):
        page.rename(hidden)
        time.sleep(proxy.HOLD_SECONDS)
    try:
        yield
    finally:
        with suppress(FileNotFoundError):
            hidden.rename(page)
