"""The plan and the operations of tasks/clean.py."""

import time
from collections.abc import Sequence
from secrets import token_urlsafe

from pyinfra.context import host

from webha.machine.operations import Commands
from webha.run.current import get_run
from webha.run.fact_cache import operation
from webha.run.refusal import refuse_run
from webha.run.remote import CommandError, NodeRunner, run_or_refuse
from webha.run.summary import add_final_note
from webha.secrets import credentials
from webha.settings.schema import Settings
from webha.site.facts import read_releases
from webha.site.operations import read_site_state
from webha.site.settings_files import OVERRIDING_SALT_PREFIX
from webha.site.state import choose_active_node
from webha_node import protocol
from webha_node.site.cleaning import findings
from webha_node.site.cleaning.processes import KEPT_DIR
from webha_node.site.model import Site
from webha_node.system.hints import OptionHint, TaskHint, format_logs_command

_SALT_WARNING = "Some plugins encrypt stored passwords and keys with the salts, and need those entered again"


class CleanPlan:
    """The values that all nodes of a run share."""

    def __init__(self) -> None:
        self.started_at = time.strftime("%Y%m%d-%H%M%S", time.gmtime())
        self.password = token_urlsafe(credentials.SECRET_BYTES)
        # With the length of a generated secret, another folder's salt is recognised as outdated.
        self.salt = (OVERRIDING_SALT_PREFIX + token_urlsafe(credentials.SECRET_BYTES))[: len(self.password)]
        self.secrets: dict[str, str] = {}

    def get_label(self, site: Site) -> str:
        return f"{site.name}-{self.started_at}"


def plan_cleaning(data: Settings) -> CleanPlan:
    """Refuse unless the site can be cleaned, and return the plan with its new secrets."""
    site, plan = data.site, get_run().get_part(CleanPlan)
    plan.secrets = {
        site.get_secret_name("drupal_db_password"): plan.password,
        site.get_secret_name("drupal_hash_salt"): plan.salt,
    }
    for name in filter(credentials.get_secret_from_env, plan.secrets):
        refuse_run(f"WEBHA_{name.upper()} would keep the former secret: unset it, and afterwards copy secrets/{name}")
    state = read_site_state(site)
    if state is None or state.code != "complete" or not state.primary:
        refuse_run(
            f"{host.name} does not have the files and the database of the site {site.name}: run {TaskHint('status')}"
        )
    if state.replacement:
        refuse_run(state.interruption)
    if state.settings == "foreign" and not state.included:
        refuse_run(f"{site.root}/{site.app.settings} does not use the cluster's settings: run {TaskHint('deploy')}")
    if data.confirm != data.cluster_name:
        refuse_run(
            f"this closes the site {site.name} for a while, ends its processes and jobs, logs everybody out, and "
            f"replaces its database password and salts. {_SALT_WARNING}. To go on, repeat with "
            f"{OptionHint('confirm', data.cluster_name)}"
        )
    return plan


@operation()
def stop_site(where: Site, nodes: Sequence[str]) -> Commands:
    """Close a site, and end its processes and jobs on all nodes. This always acts. Run it on one node only.

    + where: location of the site
    + nodes: names of the nodes
    """
    runner, label = NodeRunner(root=where.root), get_run().get_part(CleanPlan).get_label(where)

    def stop_on_all_nodes() -> None:
        try:
            runner.call_program(nodes[0], protocol.SetSiteClosed(is_closed=True))
        except CommandError as error:  # one of the site's processes may be filling the volume
            end_processes()
            raise ValueError(
                f"the site's processes were ended, but it cannot be closed ({error}): if the volume is full, delete "
                "some files, and run this again"
            ) from error
        end_processes()

    def end_processes() -> None:
        for node, jobs in runner.call_program_on_all(nodes, protocol.StopSite(label)).items():
            for job in jobs.split():
                add_final_note(f"{node}: removed the scheduled job {job}")

    yield from run_or_refuse(stop_on_all_nodes)


@operation()
def empty_sessions(where: Site, nodes: Sequence[str]) -> Commands:
    """Empty a closed site's sessions and caches, and list what its owner must check. Run this on one node only.

    + where: location of the site
    + nodes: names of the nodes
    """
    runner, label = NodeRunner(root=where.root), get_run().get_part(CleanPlan).get_label(where)
    active = choose_active_node(read_releases(where, nodes), nodes[0])

    def empty_on_active_node() -> None:
        add_final_note(runner.call_program(active, protocol.EmptySessions(label)))
        add_final_note(
            f"Check these lists (docs/hacked-site.md). They are also in "
            f"{KEPT_DIR / label / findings.FILE_NAME} on {active}."
        )

    yield from run_or_refuse(empty_on_active_node)


@operation()
def save_new_secrets(where: Site) -> Commands:
    """Write the secrets that this run has generated into secrets/. Run this on one node only.

    + where: location of the site
    """
    plan = get_run().get_part(CleanPlan)

    def write_files() -> None:
        for name, value in plan.secrets.items():
            credentials.write_secret_file(name, f"{value}\n")
        add_final_note(
            f"The database password and the salts are new, so back up secrets/ again. {_SALT_WARNING}. The former "
            f"settings and jobs are in {KEPT_DIR / plan.get_label(where)} on each node."
        )

    yield from run_or_refuse(write_files)


@operation()
def finish_cleaning(where: Site, nodes: Sequence[str], cluster: str, *, stays_closed: bool) -> Commands:
    """Open a cleaned site and check its front page, or say how to open it. Run this on one node only.

    + where: location of the site
    + nodes: names of the nodes
    + cluster: name of the cluster
    + stays_closed: whether visitors keep getting 503
    """
    runner, state = NodeRunner(root=where.root), read_site_state(where)
    active = choose_active_node(read_releases(where, nodes), nodes[0])

    def finish() -> None:
        if stays_closed:
            command = TaskHint("clean", site=where.name, confirm=cluster).line
            add_final_note(f"The site {where.name} stays closed. When it is patched, open it with {command}")
            return
        is_closed_by_owner = runner.call_program(active, protocol.SetSiteClosed(is_closed=False)).strip()
        runner.call_program_on_all(nodes, protocol.ServeCurrentRelease())
        if state and state.is_installed and (failure := runner.call_program(active, protocol.CheckFrontPage()).strip()):
            raise ValueError(
                f"the site {where.name} is cleaned and open, but {failure}: see {format_logs_command('php')}"
            )
        state_text = (
            f"stays closed until {TaskHint('open', site=where.name)}" if is_closed_by_owner else "is open again."
        )
        add_final_note(f"The site {where.name} {state_text}")

    yield from run_or_refuse(finish)
