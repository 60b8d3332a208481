"""Failover timers, computed from the profile that ``failover`` selects and the user's overrides."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Annotated, Any

from webha.settings.types import Duration, Options, ProviderOptions
from webha.settings.validators import Validator, accept_number, collect_field_validators

DEFAULT_TOKEN_COEFFICIENT_MS = 650  # Corosync adds this for each node beyond the second (corosync.conf(5))
CONSENSUS_FACTOR = 1.2  # Corosync's default consensus timeout, as a multiple of the token timeout


@dataclass(frozen=True)
class FailoverProfile:
    """One timer profile of the ``failovers`` setting. Each timer is explained in group_data/all.py."""

    corosync_token: Annotated[int, accept_number(100, 600_000)]  # milliseconds
    corosync_token_coefficient: Annotated[int, accept_number(0, 60_000)] | None  # milliseconds
    knet_ping_timeout: Annotated[int, accept_number(100, 600_000)]  # milliseconds
    vip_monitor_interval: Duration
    apache_monitor_interval: Duration
    wsrep_provider_options: ProviderOptions
    gluster_options: Options
    ready_interval: Annotated[float, accept_number(0.1, 3600, integer_only=False)]  # seconds
    # Readiness check timeout, in seconds
    ready_patience: Annotated[float, accept_number(0.1, 3600, integer_only=False)]
    # Seconds without a response from a quorate Corosync until the node releases the virtual IP
    guard_patience: Annotated[float, accept_number(0.1, 3600, integer_only=False)]
    # The readiness timeout for a service that does no work meanwhile, in seconds; by default ready_patience
    ready_hang_timeout: Annotated[float, accept_number(0.1, 3600, integer_only=False)]


@dataclass(frozen=True)
class Timers(FailoverProfile):
    """A failover profile adjusted to the cluster's token timeout and number of nodes."""

    detection: float  # seconds until the other nodes form a new membership without an unresponsive node


_PROFILE_VALIDATORS = collect_field_validators(FailoverProfile)
_REQUIRED_TIMERS = [key for key in _PROFILE_VALIDATORS if key != "ready_hang_timeout"]


def _is_valid_profile_table(value: Any) -> bool:
    return isinstance(value, Mapping) and all(
        isinstance(profile, Mapping)
        and set(_REQUIRED_TIMERS) <= set(profile) <= set(_PROFILE_VALIDATORS)
        and all(_PROFILE_VALIDATORS[key].fits(profile[key]) for key in profile)
        for profile in value.values()
    )


FailoverProfiles = Annotated[
    Mapping[str, Mapping[str, Any]],
    Validator(f"columns, each with {', '.join(_REQUIRED_TIMERS)} as in group_data/all.py", _is_valid_profile_table),
]


def resolve_profile(
    name: str,
    table: Mapping[str, Mapping[str, Any]],
    overrides: Mapping[str, Any],
    options: Mapping[str, Mapping[str, Any] | None],
) -> dict[str, Any]:
    """Return the timers of the profile ``name`` in ``table``, with the user's settings applied.

    An override that is not None replaces the profile's value. ``options`` are merged into the values that are mappings.
    Raises ValueError if the profile does not exist.
    """
    if name not in table:
        raise ValueError(f"failover is {name!r}, but must be one of {', '.join(sorted(table))}")
    profile = {**table[name], **{key: value for key, value in overrides.items() if value is not None}}
    return {
        key: {**value, **(options.get(key) or {})} if isinstance(value, Mapping) else value
        for key, value in profile.items()
    }


def adjust_timers_to_token(profile: Mapping[str, Any], nodes: int) -> dict[str, Any]:
    """Return the timers adjusted to Corosync's token timeout, which the user may have overridden.

    The guard must release the virtual IP before the other nodes take it. The readiness timeout must outlast the stall
    that all nodes share when one is lost, and the hang timeout a pause that the cluster tolerates. Knet must give up a
    link only after the token is lost; it sends four pings per token timeout. The result also contains ``detection``,
    the seconds until the other nodes form a new membership without an unresponsive node.
    """
    coefficient = profile["corosync_token_coefficient"]
    # The effective token timeout in milliseconds: the configured value plus the coefficient for each extra node.
    token = profile["corosync_token"] + max(0, nodes - 2) * (
        DEFAULT_TOKEN_COEFFICIENT_MS if coefficient is None else coefficient
    )
    detection_seconds = token * (1 + CONSENSUS_FACTOR) / 1000
    ready_patience = max(profile["ready_patience"], round(2 * detection_seconds, 2))
    hang_timeout = max(profile.get("ready_hang_timeout", ready_patience), round(1.15 * detection_seconds, 2))
    return {
        **profile,
        "detection": detection_seconds,
        "knet_ping_timeout": max(profile["knet_ping_timeout"], 2 * token),
        "guard_patience": min(profile["guard_patience"], round(0.75 * detection_seconds, 2)),
        "ready_patience": ready_patience,
        "ready_hang_timeout": min(hang_timeout, ready_patience),
    }
