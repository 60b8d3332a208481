"""The node program that performs one planned maintenance action.

It reads a JSON request from standard input, and its last line of output is the result. It runs in its own systemd unit
(``webha.upkeep.jobs``), so that it finishes even if the control machine goes away.
"""

import json
import sys
from collections.abc import Callable, Sequence

from webha_node import protocol
from webha_node.system.refusal import ChangeError, RefusedError, exit_with_error
from webha_node.upkeep import debian, drain, evict, health, node_standby, php_switch, rolling_update
from webha_node.upkeep.values import UpkeepError, Values

__all__ = ["Values", "main"]


def report_cluster_problems(values: Values, without: list[str], apart: Sequence[str] = ()) -> str:
    """Return the cluster's problems as a JSON list.

    The nodes in ``without`` are ignored, and those in ``apart`` may be missing from Pacemaker.
    """
    return json.dumps(health.find_cluster_problems(values, without, apart=apart))


# Each action returns the text that follows "done" in the last line. The request's fields are its arguments.
ACTIONS: dict[type[protocol.Request], Callable[..., str]] = {
    protocol.ReturnToService: node_standby.return_to_service,
    protocol.BeginReleaseUpgrade: debian.begin_release_upgrade,
    protocol.CheckEviction: evict.report_obstacles,
    protocol.DrainAddress: drain.drain_before_remount,
    protocol.EvictNode: evict.shut_out_node,
    protocol.CheckReleaseUpgrade: debian.gather_upgrade_facts,
    protocol.TakeOutOfService: node_standby.take_out_of_service,
    protocol.CheckCluster: report_cluster_problems,
    protocol.UpgradeRelease: debian.upgrade_node_release,
    protocol.MoveAddressAway: evict.move_address_away,
    protocol.SwitchPhp: php_switch.switch_php,
    protocol.ReloadPhp: php_switch.reload_php,
    protocol.TryPhpSettings: php_switch.try_php_settings,
    protocol.RestartPhp: php_switch.restart_php,
    protocol.PlanUpdates: rolling_update.report_update_plan,
    protocol.ReadmitNode: evict.readmit_node,
    protocol.FinishReboot: rolling_update.finish_reboot,
    protocol.ApplyUpdates: rolling_update.upgrade_and_restart_node,
    protocol.FinishReleaseUpgrade: debian.finish_release_upgrade,
}


def main(values: Values) -> None:
    """Run the action that the JSON request on standard input names.

    The last line of output is ``done`` followed by the result, or ``failed:`` or ``refused:`` followed by the reason.
    """
    try:
        request = protocol.decode_request(sys.stdin.read(), ACTIONS)
        result = ACTIONS[type(request)](values, **vars(request))
    except RefusedError as error:
        exit_with_error(error)
    except (UpkeepError, ChangeError, OSError, ValueError) as error:
        print(f"failed: {error}", flush=True)
        sys.exit(1)
    print(f"done {result}".rstrip(), flush=True)
