"""The program of webha-docroot.service: it keeps the volume mounted, and this node on the current release.

It fetches the release if this node's disk lacks it, and reloads Apache if an interrupted release switch did not.
It also starts the compression of styles and scripts and the comparisons of the bricks, and resumes the healing of its
brick if that has stalled.
"""

from webha_node.bricks import model, schedule
from webha_node.gluster import docroot
from webha_node.gluster.docroot import Values
from webha_node.site import compression, fetch, layout, local_releases, mode, web_server
from webha_node.system import behind
from webha_node.system.threads import start_isolated_thread

__all__ = ["Values", "main"]


def main(values: Values) -> None:
    brick_values = model.Values(values.name, values.volume, values.brick, values.root)
    start_isolated_thread(schedule.Scheduler(brick_values).run_forever)
    docroot.run_checks(values, after_check=switch_to_current_release)


def switch_to_current_release(keeper: docroot.DocrootKeeper) -> None:
    """Make this node serve the release that is marked as current on the volume, for each site.

    A node that has missed a command may then become active again.
    """
    bans, is_current = behind.read_bans(keeper.values.name), True
    if not keeper.is_mounted() or keeper.stat_docroot().returncode != 0:
        return
    for root in fetch.list_site_roots(keeper.values.root):
        try:
            mode.follow_mode(root)
            if local_releases.needs_local_copy(root, layout.get_current_release(root)):
                fetch.start_fetch_unit(docroot.TIMER_UNIT, keeper.run_command)
                is_current = False
            else:
                web_server.follow_current_release(root)
        except (layout.LayoutError, OSError, ValueError) as error:
            print(f"cannot switch to the current release of {root}: {error}")
            is_current = False
    compression.start_unit_if_due(keeper.values.root, docroot.TIMER_UNIT, keeper.run_command)
    ban = behind.Ban(behind.RELEASE, keeper.values.name)
    if is_current and ban in bans and ban._replace(kind=behind.RUN) not in bans:
        print("this node has caught up with the commands that it missed")
        keeper.run_command(*ban.delete_command)
