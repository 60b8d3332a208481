"""The timeouts that let Pacemaker fall back to SBD after a silent fence device has used up its time.

All limits are from Pacemaker's daemons/fenced/fenced_remote.c, versions 2.1.5 and 3.0.0.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

TIMEOUT_PROPERTY = "stonith-timeout"
# Under high load Pacemaker runs one action at a time, and each failed start of a device postpones the fencing again.
# A failing device therefore stays stopped for a while, which does not keep Pacemaker from trying it.
DEVICE_META = {"migration-threshold": "1", "failure-timeout": "180s"}
_DEFAULT_TIMEOUT_SECONDS = 60
_TIMEOUT_FACTOR = 1.2  # TIMEOUT_MULTIPLY_FACTOR
_DEBIAN_WITH_PACEMAKER_2 = 12


def _parse_seconds(text: str | None, default: int) -> int:
    match = re.fullmatch(r"([1-9]\d*) *(?:s|sec|(m|min))?", text or "")
    return int(match[1]) * (60 if match[2] else 1) if match else default


def _get_delay_seconds(options: Mapping[str, str]) -> int:
    return max(_parse_seconds(options.get(key), 0) for key in ("pcmk_delay_base", "pcmk_delay_max"))


@dataclass(frozen=True)
class FallbackLimits:
    """The limits on the time for SBD's fallback. ``stonith_timeout`` is the owner's value, if any."""

    debian: int
    stonith_timeout: str | None = None

    def _get_device_seconds(self, options: Mapping[str, str]) -> int:
        default = _parse_seconds(self.stonith_timeout, _DEFAULT_TIMEOUT_SECONDS)
        return _parse_seconds(options.get("pcmk_reboot_timeout"), default)

    def adjust_parameters(self, parameters: Mapping[str, str], watchdog_seconds: int) -> dict[str, str]:
        """Return the parameters for a device that has SBD as its fallback."""
        # With the default limit, fencing waits for a monitor that hangs on the same device, and runs out of time.
        adjusted = {"pcmk_action_limit": "-1", **parameters}
        # Pacemaker 2.1 allows 1.2 times the device's timeout in total, and adds nothing for the watchdog
        # (get_op_total_timeout). The wait for it must therefore fit into a fifth of that timeout.
        minimum = 5 * (watchdog_seconds + _get_delay_seconds(parameters) + 2)
        if self.debian <= _DEBIAN_WITH_PACEMAKER_2 and self._get_device_seconds(parameters) < minimum:
            adjusted["pcmk_reboot_timeout"] = f"{minimum}s"
        return adjusted

    def build_timeout_property(self, parameters_by_node: Mapping[str, Mapping[str, str]]) -> dict[str, str]:
        """Return a longer stonith-timeout if a device needs one. Raises ValueError if the owner's is too short.

        Pacemaker does not begin to wait for a watchdog once its query timer has expired (request_peer_fencing).
        """
        seconds = {
            node: self._get_device_seconds(parameters) + _get_delay_seconds(parameters)
            for node, parameters in parameters_by_node.items()
        }
        limit = _TIMEOUT_FACTOR * _parse_seconds(self.stonith_timeout, _DEFAULT_TIMEOUT_SECONDS)
        if not seconds or seconds[slowest := max(seconds, key=seconds.__getitem__)] + 1 < limit:
            return {}
        if self.stonith_timeout is not None:
            raise ValueError(
                f"the fence device of {slowest} may take {seconds[slowest]} s, but cluster_properties has "
                f"{TIMEOUT_PROPERTY} {self.stonith_timeout}, so SBD would never take over: raise or remove it"
            )
        return {TIMEOUT_PROPERTY: f"{seconds[slowest]}s"}
