"""The problems for the versions that their publishers mark as insecure."""

import time
from pathlib import Path

from webha_node.monitor.state import Problem, create_problem
from webha_node.site.model import list_further_sites
from webha_node.site.updates import report
from webha_node.system.hints import TaskHint
from webha_node.system.sites import get_site_name

CODE = "version-insecure"


def find_problems(volume: str) -> tuple[Problem, ...] | None:
    """Return one problem for each insecure part of each site, or None while the volume is not mounted."""
    if not Path(volume).is_mount():
        return None
    problems = []
    for root in (volume, *(site.root for site in list_further_sites())):
        site, updates = get_site_name(root), report.read_report(Path(root))
        if updates is None or time.time() - updates.at > report.MAX_AGE_SECONDS:  # the checks are off
            continue
        for notice in updates.notices:
            if notice.is_insecure:
                text = f"the site {site} runs {notice.name} {notice.version}, which its publisher marks as insecure"
                problems.append(create_problem(CODE, text, TaskHint("status").line, f"{site}/{notice.name}"))
    return tuple(problems)
