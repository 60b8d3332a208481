"""Keep a copy of a site quiet until its owner makes it live."""

from collections.abc import Iterable
from enum import Enum, auto
from shlex import quote

from pyinfra.context import host

from webha.ground import probe, shell
from webha.ground.fact import Probe
from webha.machine.operations import Commands
from webha.run import context
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import NodeRunner, run_or_refuse
from webha.run.summary import add_result_note
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.site.facts import SiteInstallation
from webha_node import protocol
from webha_node.site.mode import MODE_FILE, QUIET_AS_COPY, QUIET_BY_SETTING, Mode, parse_mode
from webha_node.system.hints import OptionHint, TaskHint

_QUIET_TEXT = "The site is quiet: it runs no cron, sends no mail and calls no other server."


class Event(Enum):
    DEPLOY = auto()
    IMPORT = auto()  # an import or a copy is about to bring data
    DUPLICATE = auto()  # the same, and the data's origin keeps running on this cluster
    RESTORE = auto()
    GO_LIVE = auto()


class SiteMode(Probe[Mode]):
    """Whether a site is quiet, and since when it is live, as a :class:`webha_node.site.mode.Mode`.

    + root: the site's folder on the volume
    """

    def command(self, root: str) -> str:
        return probe.build_script(
            {"mode": f'timeout 20 sh -c \'! [ -e "$1" ] || cat "$1"\' sh {quote(f"{root}/{MODE_FILE}")}'}
        )

    def answer(self, answers: probe.Answers) -> Mode:
        return parse_mode(answers["mode"].text)


def choose_quiet_reason(mode: Mode, event: Event, *, has_data: bool, is_quiet_by_setting: bool) -> str | None:
    """Return why the site is quiet from now on, an empty string if it goes live, or None if nothing changes."""
    if is_quiet_by_setting:
        return None if mode.quiet == QUIET_BY_SETTING else QUIET_BY_SETTING
    is_new = not mode.quiet and not mode.live_since
    if event in (Event.IMPORT, Event.DUPLICATE, Event.RESTORE):
        return QUIET_AS_COPY if is_new and not has_data else None
    if event is Event.GO_LIVE:
        return "" if mode.quiet or is_new else None
    if mode.quiet == QUIET_BY_SETTING:
        return "" if has_data else QUIET_AS_COPY
    return "" if is_new and has_data else None


def read_mode(site: ConfiguredSite) -> Mode:
    return read_or_refuse(SiteMode, f"cannot read the volume: run {TaskHint('status')}", root=site.root)


@operation()
def site_mode(event: Event, where: ConfiguredSite, nodes: Iterable[str]) -> Commands:
    """Make a site quiet or live on all nodes, if ``event`` calls for that. Run this on one node only.

    + event: what happens to the site
    + where: the site
    + nodes: names of the nodes that take part in the run
    """
    state = host.get_fact(SiteInstallation, **where.storage)
    if state is None or state.tables is None or not state.mounted:
        if event is Event.GO_LIVE:
            raise shell.RefusedError(f"cannot read the volume or the database: run {TaskHint('status')}")
        host.noop("the site cannot be read")  # the operations that need it say so
        return
    is_expected = {Event.DEPLOY: where.install, Event.RESTORE: state.code != "none"}.get(event, False)
    has_data = bool(state.tables) or is_expected
    mode = read_mode(where)
    reason = choose_quiet_reason(mode, event, has_data=has_data, is_quiet_by_setting=where.is_quiet)
    if event is Event.DUPLICATE and not (reason or mode.quiet):
        raise shell.RefusedError(
            f"{where.name} is live, so both sites would run cron and send mail with the same keys. First set "
            f"site_quiet = True for it, and run {TaskHint('deploy')}. If you want both, add {OptionHint('live', True)}"
        )
    if reason is None:
        host.noop("the site keeps its mode")
        return
    all_nodes = NodeRunner(root=where.root)

    def change_mode() -> None:
        all_nodes.call_program(host.name, protocol.SetMode(reason))
        all_nodes.call_program_on_all(nodes, protocol.FollowMode())

    yield from run_or_refuse(change_mode)


@operation()
def report_quiet_site(where: ConfiguredSite) -> Commands:
    """End the run with a note if the site is quiet. It never changes anything.

    + where: the site
    """
    if host.state.is_executing and (mode := read_mode(where)).quiet:
        add_result_note(f"{where.message_prefix}{_QUIET_TEXT} {_describe_way_to_live(mode, where)}")
    host.noop("nothing to change")
    yield from ()


def _describe_way_to_live(mode: Mode, site: ConfiguredSite) -> str:
    if mode.quiet == QUIET_BY_SETTING:
        return f"To make it live, remove site_quiet and run {TaskHint('deploy')}"
    return f"Once the original has stopped, make this one live: {TaskHint('live', site=site.label)}"


def prepare_arrival(step: str, data: Settings, nodes: list[str], event: Event = Event.IMPORT) -> None:
    """Add the operation that makes a site quiet before it gets its first data."""
    if not data.site.staging_of:
        site_mode(
            name=f"{step}: a new copy is quiet",
            event=event,
            where=data.site,
            nodes=nodes,
            _if=context.is_first_node,
        )


def finish_arrival(step: str, data: Settings, nodes: list[str], *, goes_live: bool) -> None:
    """Add the operations that make the site live, or say that it is quiet."""
    if data.site.staging_of:
        return
    if goes_live:
        site_mode(name=f"{step}: live", event=Event.GO_LIVE, where=data.site, nodes=nodes, _if=context.is_first_node)

    report_quiet_site(name=f"{step}: say if it is quiet", where=data.site, _if=context.is_first_node)
