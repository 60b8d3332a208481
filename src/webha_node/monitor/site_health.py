"""Find the sites whose pages or cron fail, from what is recorded on the volume. Every node finds the same."""

import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from webha_node.monitor.state import Problem, create_problem
from webha_node.monitor.traffic import store
from webha_node.monitor.traffic.tally import PAGE_RESULTS, SLOT_SECONDS, Subject, Tally
from webha_node.site import mode
from webha_node.site.state_folders import CRON_FAILURES_FILE
from webha_node.system import files, sites
from webha_node.system.hints import format_console_command, format_logs_command

CODES = ("site-errors", "cron-failing")
CRON_UNIT_PATH = Path("/etc/systemd/system", sites.CRON_SERVICE)
MIN_CRON_FAILURES = 2
LOOKBACK_SECONDS, LASTING_SECONDS, MAX_PAUSE_SECONDS = 240, 2 * SLOT_SECONDS, 3 * SLOT_SECONDS
MIN_PAGES, MIN_FAILURES, MIN_FAILED_SHARE = 20, 3, 0.05


def find_problems(brick: str) -> Iterator[Problem]:
    now, names = time.time(), sites.list_sites_if_several()
    for name in names or [sites.FIRST_SITE]:
        root, label = sites.get_site_root(brick, name), name if names else ""
        if are_pages_failing(list(store.read_records(brick, name, now - LOOKBACK_SECONDS, now))):
            text = f"pages of the site {name} keep failing, for several visitors and URLs"
            yield create_problem("site-errors", text, format_console_command("traffic", site=label), name)
        runs_cron = sites.get_site_path(CRON_UNIT_PATH, root).exists() and not mode.get_quiet_marker(root).exists()
        if runs_cron and files.read_text_or_empty(Path(root, CRON_FAILURES_FILE)).count("\n") >= MIN_CRON_FAILURES:
            text = f"the cron of the site {name} keeps failing"
            yield create_problem("cron-failing", text, format_logs_command("cron", label), name)


def are_pages_failing(records: Sequence[store.Record]) -> bool:
    """Return True if the latest pages fail, have done so for a while, and not only for one client or one URL."""
    total, failed_at = Tally(), list[int]()
    for record in reversed(records):
        is_older = records[-1].at - record.at > (LASTING_SECONDS if failed_at else 0)
        has_paused = bool(failed_at) and failed_at[-1] - record.at > MAX_PAUSE_SECONDS
        if has_paused or (is_older and total.count(Subject.RESULTS, PAGE_RESULTS) >= MIN_PAGES):
            break
        total.merge(record.tables)
        failed_at += [record.at] * (Subject.FAILED_VISITORS in record.tables)
    if not failed_at or failed_at[0] - failed_at[-1] < LASTING_SECONDS:
        return False
    worst = max(total.find_top(subject).number for subject in (Subject.FAILED_VISITORS, Subject.FAILED_PAGES))
    needed = max(MIN_FAILURES, MIN_FAILED_SHARE * total.count(Subject.RESULTS, PAGE_RESULTS))
    return total.count(Subject.FAILED_VISITORS) - worst >= needed
