"""Restart a site's PHP-FPM, either as it is or with another PHP version that the site's pages must work with."""

import time
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from webha_node.site.application import Application
from webha_node.site.model import Site, select_site
from webha_node.site.page_checks import PageCheck
from webha_node.system.commands import run
from webha_node.system.files import write_atomically
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import add_label
from webha_node.upkeep.services import STOP_TIMEOUT_SECONDS
from webha_node.upkeep.values import UpkeepError, Values
from webha_node.values import load_values
from webha_node.web import fpm, proxy
from webha_node.web.account import Account


def restart_php(_: Values, sites: Sequence[str]) -> str:
    """Restart each site's PHP-FPM, unless its configuration is invalid. Raises UpkeepError."""
    for site in sites:
        account = Account(site)
        check = run(str(account.config_dir / fpm.LAUNCHER_FILE), "-t", seconds=STOP_TIMEOUT_SECONDS)
        if check.returncode != 0:
            raise UpkeepError(f"PHP-FPM rejects the settings of the site {site}: {' '.join(check.stderr.split())}")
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
    except ChangeError:
        return None
    return PageCheck(Application(site), paths, print, is_code_unchanged=True)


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
