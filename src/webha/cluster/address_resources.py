"""The Pacemaker resources for the addresses of the active node, and for the web server that they depend on."""

from webha.cluster.cib import Clone, Colocation, DesiredCib, Operation, Order, Preference, Primitive
from webha.cluster.safety import build_cluster_properties
from webha.settings.failover import Timers
from webha.settings.schema import Settings
from webha.vip import manifest

_ADDRESS_AGENT, _GATEWAY_AGENT = "ocf:heartbeat:IPaddr2", "ocf:webha:gateway"
# A follower's stickiness is added to the virtual IP's. The sum must stay below any difference in readiness.
_FOLLOWER_META = {"resource-stickiness": "0"}
# Both always move together. A mandatory order would also restart the address when the cache is turned on or off.
_CACHE_ORDER = Order(manifest.CACHE_ORDER, manifest.CACHE_RESOURCE, manifest.VIP_RESOURCE, is_optional=True)
_CACHE_OPERATIONS = (Operation("start", "60s"), Operation("stop", "60s"), Operation("monitor", "60s", "10s"))


def build_desired_cib(settings: Settings, timers: Timers, followers: list[Primitive]) -> DesiredCib:
    """Return the CIB objects that run Apache on every node, and the virtual IP and ``followers`` on a ready one."""
    return DesiredCib(
        first_properties=build_cluster_properties(settings.stonith_enabled, settings.cluster_properties),
        resource_defaults=settings.resource_defaults,
        primitives=(
            build_vip_resource(settings, timers.vip_monitor_interval),
            _build_web_resource(settings, timers.apache_monitor_interval),
            *followers,
        ),
        clones=(Clone(manifest.WEB_CLONE, manifest.WEB_RESOURCE),),
        constraints=(
            Colocation("HA_VIP-with-WebServer", manifest.VIP_RESOURCE, manifest.WEB_CLONE),
            Order("WebServer-before-HA_VIP", manifest.WEB_CLONE, manifest.VIP_RESOURCE),
            Preference("HA_VIP-where-ready", manifest.VIP_RESOURCE, "webha-ready"),
            *(Colocation(f"{follower.id}-with-HA_VIP", follower.id, manifest.VIP_RESOURCE) for follower in followers),
            *([_CACHE_ORDER] if settings.cached_sites else []),
        ),
        gone=tuple(sorted(set(manifest.FOLLOWER_RESOURCES) - {follower.id for follower in followers})),
    )


def _build_web_resource(settings: Settings, monitor_interval: str) -> Primitive:
    return Primitive(
        manifest.WEB_RESOURCE,
        "ocf:webha:apache",
        {
            "configfile": "/etc/apache2/apache2.conf",
            "statusurl": f"http://127.0.0.1:{settings.health_port}/server-status",
        },
        (
            Operation("start", settings.apache_timeouts["start"]),
            # Apache may run on all nodes at once. Fencing for a broken configuration would reboot them in a loop.
            Operation("stop", settings.apache_timeouts["stop"], on_fail="block" if settings.manages_fencing else None),
            Operation("monitor", settings.apache_timeouts["monitor"], monitor_interval),
        ),
    )


def build_vip_resource(settings: Settings, monitor_interval: str) -> Primitive:
    """Return the resource that makes a node the active one: the virtual IP, or the marker address without one."""
    return Primitive(
        manifest.VIP_RESOURCE,
        _ADDRESS_AGENT,
        {"ip": settings.active_address, "cidr_netmask": manifest.PREFIX_LENGTH, "arp_count_refresh": "2"},
        _build_operations(settings, monitor_interval),
        overrides={"nic": settings.active_interface} if settings.active_interface else {},
        meta={"priority": "1"} if settings.manages_fencing else {},  # for priority-fencing-delay
    )


def build_follower_resources(settings: Settings, monitor_interval: str) -> list[Primitive]:
    """Return the configured resources that move with the virtual IP.

    They are an IPv6 address, routes to the gateways, and the agent that empties the object caches.
    """
    interface, operations = settings.vip_interface or "", _build_operations(settings, monitor_interval)
    followers = []
    if settings.vip6:
        # Without a preferred lifetime, the node does not use the address for connections of its own (RFC 6724).
        parameters = {"ip": settings.vip6, "cidr_netmask": "128", "nodad": "true", "preferred_lft": "0"}
        followers.append((manifest.VIP6_RESOURCE, _ADDRESS_AGENT, parameters))
    for resource_id, address, gateway in (
        (manifest.GATEWAY_RESOURCE, settings.vip, settings.vip_gateway),
        (manifest.GATEWAY6_RESOURCE, settings.vip6, settings.vip6_gateway),
    ):
        if address and gateway:
            followers.append((resource_id, _GATEWAY_AGENT, {"ip": address, "gateway": gateway}))
    resources = [
        Primitive(resource_id, agent, {**parameters, "nic": interface}, operations, meta=_FOLLOWER_META)
        for resource_id, agent, parameters in followers
    ]
    cache = Primitive(manifest.CACHE_RESOURCE, "ocf:webha:cache", {}, _CACHE_OPERATIONS, meta=_FOLLOWER_META)
    return [*resources, cache] if settings.cached_sites else resources


def _build_operations(settings: Settings, monitor_interval: str) -> tuple[Operation, ...]:
    return (
        Operation("start", settings.vip_timeouts["start"]),
        Operation("stop", settings.vip_timeouts["stop"]),
        Operation("monitor", settings.vip_timeouts["monitor"], monitor_interval),
    )
