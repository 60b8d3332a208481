"""List the restore points, without a lock and without changing anything."""

import json
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed

from webha.backup import listing
from webha.console import ssh
from webha.console.cluster import Cluster
from webha_node.backup.restic_errors import explain_restic_error
from webha_node.system.hints import TaskHint

_OUTPUT_MARKER = "@@webha-points"  # anything before it comes from the login shell


def format_restore_points(cluster: Cluster, site: str | None, *, as_json: bool) -> str:
    """Return the restore points of one site, or of all in the repository. Raises ConsoleError."""
    settings, repository = cluster.settings, _read_listing(cluster.logins)
    if settings.backup_target not in (None, repository.target):
        print(f"The nodes back up to {repository.target}, not to {settings.backup_target}.", file=sys.stderr)
    points, cluster_name = repository.points, settings.cluster_name
    all_sites = list(dict.fromkeys([*settings.by_site, *(point.site for point in points)]))
    if site not in (None, "all", *all_sites):
        raise ssh.InvalidSetupError(f"there is no site {site!r}: choose from {', '.join(all_sites)}")
    sites = [name for name in all_sites if site in (None, "all", name)]
    if as_json:
        records = [record for name in sites for record in listing.build_site_records(points, name, cluster_name)]
        return json.dumps({"target": repository.target, "points": records}, indent=2)
    lines = []
    for name in sites:
        lines.append(f"site {name}:" if name in settings.by_site else f"site {name} (not in further_sites):")
        descriptions = listing.describe_site_points(points, name, cluster_name, time.time())
        lines += [f"  {description}" for description in descriptions or ["no restore point yet"]]
    return "\n".join(lines)


def _read_listing(logins: Sequence[ssh.Login]) -> listing.Listing:
    """Ask all nodes at once, and return the list of the first one that can read the repository."""
    processes = {login.name: ssh.start(login, f"echo {_OUTPUT_MARKER}\n{listing.LIST_SCRIPT}") for login in logins}
    failures = []
    with ThreadPoolExecutor(len(processes)) as pool:
        jobs = {pool.submit(process.communicate): name for name, process in processes.items()}
        try:
            for job in as_completed(jobs):
                output, errors = (text.decode(errors="replace") for text in job.result())
                try:
                    return _parse_answer(processes[jobs[job]].returncode, output, errors)
                except ValueError as error:
                    failures.append(f"\n  {jobs[job]}: {error}")
        finally:
            for process in processes.values():
                process.terminate()
    raise ssh.ConsoleError(f"no node can list the restore points:{''.join(sorted(failures))}")


def _parse_answer(exit_code: int, output: str, errors: str) -> listing.Listing:
    """Return a node's list. Raises ValueError with the reason why it has none."""
    _, has_logged_in, answer = output.partition(_OUTPUT_MARKER)
    lines = answer.strip().splitlines()
    if not has_logged_in:
        raise ValueError(ssh.get_last_line(errors))
    if not lines:
        raise ValueError(f"backups are not set up: run {TaskHint('deploy')} (docs/backup.md)")
    if exit_code:
        raise ValueError(explain_restic_error(errors, lines[0]))
    return listing.parse_listing(lines)
