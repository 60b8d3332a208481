"""The operations before and after the release with the updates is deployed."""

from pyinfra.context import host

from webha.ground import shell
from webha.machine.operations import Commands
from webha.patch.plan import PatchPlan
from webha.run.fact_cache import operation
from webha.run.remote import build_program_call, run_or_refuse
from webha.run.summary import add_final_note
from webha.run.undo import add_update_undo_note
from webha.settings.configured_site import ConfiguredSite
from webha.site.edits import list_edits
from webha.site.facts import SiteReleases
from webha_node.protocol import ForgetEdits


@operation()
def assert_same_release(plan: PatchPlan) -> Commands:
    """Refuse if another run has updated the site while this one downloaded the updates. It changes nothing.

    + plan: the run's plan
    """
    site = plan.source.data.site
    volume = host.get_fact(SiteReleases, root=site.root, vip=site.vip)
    if volume is None or volume.running not in (plan.base, plan.release.name):
        yield shell.build_refusal("the site's release has changed since this run began: run this again")
    else:
        host.noop("the release is still the same")


@operation()
def store_updates(plan: PatchPlan) -> Commands:
    """Write the updates into the site's source on the control machine. Run this on one node only. It always acts.

    + plan: the run's plan
    """
    site = plan.source.data.site
    is_resumed = plan.base == plan.release.name  # then no activation in this run names the rollback
    volume = host.get_fact(SiteReleases, root=site.root, vip=site.vip) if is_resumed else None

    def store_and_report() -> None:
        add_final_note(site.message_prefix + plan.source.store(plan.patch))
        plan.patch.discard()
        if volume and volume.before:
            add_update_undo_note(site.name, volume.before, has_changed_database=volume.schema)

    yield from run_or_refuse(store_and_report)


@operation()
def record_promotion(staging: ConfiguredSite, live: ConfiguredSite) -> Commands:
    """Record which changes from the staging site's wp-admin are live. Run this on one node only.

    + staging: the site on which they were made
    + live: the site that has got them
    """
    if list_edits(staging):
        yield build_program_call(ForgetEdits(live.name), staging.root)
    else:
        host.noop("all changes are recorded as live")
