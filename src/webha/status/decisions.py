"""The state of the whole stack on one screen: what every node said, and what is wrong with it, layer by layer.

Unknown is a problem of its own and said as such: a layer is healthy only where every node answered for it.
"""

from collections.abc import Mapping

from webha.apache.state import UNIT
from webha.cluster.administration import administration
from webha.cluster.decisions import in_force, misplaced, offline
from webha.cluster.safety import properties, unsafe
from webha.firewall.decisions import not_as_wished
from webha.galera.decisions import bootstrap, cluster_problems, shut_out
from webha.galera.durability import endangered
from webha.galera.flow import held_up
from webha.gluster import decisions as gluster
from webha.lock.decisions import holding, newest
from webha.machine.decisions import dropped_by_networkd, kept_down, masked
from webha.status import hosts, keys, pages, points, site
from webha.status.state import LINES, Expected, Layer, Report, Seen
from webha.vip import manifest as vip

LAYERS = ("hosts", "firewall", "galera", "apache", "cluster", "gluster", "drupal", "vip", "backup")

Nodes = Mapping[str, Seen | None]


def report(nodes: Nodes, expected: Expected) -> Report:
    """Judge what ``nodes`` said; None: the node was not reached."""
    known = {name: seen for name, seen in nodes.items() if seen is not None}
    judges = {
        "hosts": hosts.judged,
        "firewall": _firewall,
        "galera": _galera,
        "apache": _apache,
        "cluster": _cluster,
        "gluster": _gluster,
        "drupal": site.judged,
        "vip": _vip,
        "backup": points.judged,
    }
    layers = {}
    for name in LAYERS:
        layer = judges[name](known, expected)
        unknown = [f"{node}: unknown, the node was not reached" for node in expected.names if node not in known]
        layers[name] = Layer(layer.state, (*unknown, *layer.problems))
    notes = {name: seen.recorded.runs if (seen := nodes.get(name)) is not None else None for name in expected.names}
    return Report(layers, holding(notes), newest(notes, LINES))


def _firewall(known: Mapping[str, Seen], expected: Expected) -> Layer:
    found = [
        f"{name}: {line}"
        for name, seen in known.items()
        for line in not_as_wished(seen.firewall, wanted=expected.data.firewall)
    ]
    states = [seen.firewall for seen in known.values() if seen.firewall is not None]
    others = sorted({other for one in states for other in one.others})
    beside = f", beside {', '.join(others)}" if others else ""
    if not expected.data.firewall:
        return Layer(f"off (firewall = False): open to the nodes' network{beside}", tuple(found))
    return Layer(
        f"closed on {sum(bool(one.loaded and one.in_force) for one in states)} of {len(expected.names)} nodes{beside}",
        tuple(found),
    )


def _galera(known: Mapping[str, Seen], expected: Expected) -> Layer:
    members = {name: seen.galera for name, seen in known.items()}
    all_said = len(members) == len(expected.names) and None not in members.values()
    primary = [member for member in members.values() if member is not None and member.primary]
    # A member may well see a node that was not reached from here.
    more = bool(primary) and len(members) != len(expected.names)
    more = more and all(len(members) <= member.size <= len(expected.names) for member in primary)
    found = [*cluster_problems(members, sizes=not more), *endangered(members), *held_up(members)]
    found += [
        f"{name}: MariaDB was started with another configuration than the one on disk: run tasks/galera.py"
        for name, member in members.items()
        if member is not None and member.stale
    ]
    found += keys.of_galera(known, expected)
    if not primary and any(members.values()) and not any(shut_out(*one) for one in members.items()):
        verdict = bootstrap({name: members.get(name) for name in expected.names})
        what = (
            "no primary component, so the database accepts no writes"
            if all_said
            else "no node that answered is in a primary component"
        )
        found.append(f"{what}: {verdict.reason}")
    return Layer(f"primary component of {max((member.size for member in primary), default=0)}", tuple(found))


def _apache(known: Mapping[str, Seen], expected: Expected) -> Layer:
    ready = [name for name, seen in known.items() if seen.apache.health == "ready"]
    found = [f"{name}: {_health(seen.apache.health)}" for name, seen in known.items() if name not in ready]
    found += [
        f"{name}: unknown, whether Apache accepts the configuration on disk"
        if seen.apache.refused is None
        else f"{name}: Apache refuses the configuration on disk and would not start again here ({seen.apache.refused}): correct it, then 'apache2ctl -t'"
        for name, seen in known.items()
        if seen.apache.refused != ""
    ]
    found += [
        f"{name}: unknown, whether {UNIT} is managed by Pacemaker"
        if seen.apache.handed is None
        else f"{name}: {UNIT} is not managed by Pacemaker, so 'systemctl reload' or 'restart' fails and logs do not rotate: "
        "run tasks/apache.py"
        for name, seen in known.items()
        if not seen.apache.handed
    ]
    found += [
        f"{name}: overloaded, visitors got 503 within the last minute because all PHP workers were busy: see docs/web-server.md, Overload"
        for name, seen in known.items()
        if seen.apache.is_overloaded
    ]
    found += keys.of_site(known, expected)
    note = keys.noted_of_site(known, expected)
    return Layer(f"ready on {', '.join(ready)}{note and '; '}{note}" if ready else "", tuple(found))


def _health(said: str | None) -> str:
    """Say what a health page that is not ready means."""
    if said is not None and "<?php" in said:
        return "Apache hands out PHP's source, its PHP module is off: run tasks/apache.py"
    if said is not None and "503 Service Unavailable" in said:
        return "Apache cannot reach PHP-FPM: systemctl status 'php*-fpm', or run tasks/apache.py"
    return said or "the health page does not answer"


def _cluster(known: Mapping[str, Seen], expected: Expected) -> Layer:
    found = []
    views = set()
    for name, seen in known.items():
        if seen.cluster is None:
            found.append(f"{name}: unknown, Corosync and Pacemaker did not answer in time")
            continue
        if seen.system.daemons is None:
            found.append(f"{name}: unknown, systemd did not report the state of its services in time")
        for unit, one in (seen.system.daemons or {}).items():
            if one.active is False and not masked(one.boot):
                what = f"does not run: systemctl start {unit}" if one.boot else "is not there: run deploy.py"
                found.append(f"{name}: {unit} {what}")
            if words := kept_down(unit, one.boot):
                found.append(f"{name}: {words}")
        found += [f"{name}: {line}" for line in offline(seen.cluster.status, expected.names)]
        verdict = in_force(seen.cluster)
        if verdict.action not in ("nothing", "start"):
            found.append(f"{name}: {verdict.reason}")
        if seen.cluster.status is not None:
            views.add((seen.cluster.status.dc, seen.cluster.status.quorate))
            found += [
                f"{name} says: {one.id} {'is blocked' if one.blocked else 'has failed'}: crm_mon -1rf, then crm resource cleanup"
                for one in seen.cluster.status.resources
                if one.failed or one.blocked
            ]
    peers = [seen.cluster for seen in known.values() if seen.cluster is not None]
    found += list(dict.fromkeys(line for peer in peers for line in administration(peer, vip.OBJECTS)))
    wanted = properties(expected.data.stonith_enabled, expected.data.cluster_properties)
    found += list(dict.fromkeys(line for peer in peers for line in unsafe(peer.status, wanted)))
    found += _keys(known)
    if len(views) > 1:
        each = sorted(f"coordinator {dc or 'none'}, {'quorum' if quorate else 'no quorum'}" for dc, quorate in views)
        found.append(f"the nodes see different clusters: {'; '.join(each)}")
    coordinators = sorted({dc for dc, _ in views if dc})
    return Layer(f"coordinator {', '.join(coordinators)}" if coordinators else "", tuple(found))


def _keys(known: Mapping[str, Seen]) -> list[str]:
    """Name the nodes whose corosync key is not that of most: they hear nobody and nobody hears them."""
    keys = {name: seen.cluster.key for name, seen in known.items() if seen.cluster is not None and seen.cluster.key}
    usual = max(keys.values(), key=list(keys.values()).count, default=None)
    return [
        f"{name}: its Corosync key differs from the others': copy /etc/corosync/authkey from another node, then 'systemctl restart corosync pacemaker'"
        for name, key in keys.items()
        if key != usual
    ]


def _gluster(known: Mapping[str, Seen], expected: Expected) -> Layer:
    found, wanted = [], expected.data.gluster_volume
    bricks: dict[str, bool] = {}
    for name, seen in known.items():
        store = seen.gluster
        if store is None or store.pool is None or store.volumes is None:
            found.append(f"{name}: unknown, glusterd did not answer in time")
        else:
            found += [f"{name}: {peer.hostnames[0]} is not connected" for peer in store.pool if not peer.settled]
            volume = store.volume(wanted)
            if volume is None or volume.status != "Started":
                found.append(f"{name}: volume {wanted} is {volume.status if volume else 'not there'}")
        if store is not None and store.mounted != "fuse.glusterfs":
            instead = f": {store.mounted} is in its place" if store.mounted else ""
            found.append(f"{name}: the volume is not mounted at the docroot{instead}")
        elif store is not None and not store.reachable:
            found.append(f"{name}: the docroot is mounted and does not answer")
        bricks |= {brick: bricks.get(brick, True) and serves for brick, serves in (seen.copies.bricks or {}).items()}
    found += [*_bricks_lost(known, expected), *keys.of_gluster(known, expected)]
    volumes = [volume for seen in known.values() if seen.gluster and (volume := seen.gluster.volume(wanted))]
    options = expected.data.gluster_options
    found += list(dict.fromkeys(line for volume in volumes for line in gluster.unsafe(volume, options)))
    number = len(volumes[0].bricks) if volumes else len(expected.names)
    heals = [seen.copies.heal for seen in known.values() if seen.copies.heal is not None]
    found += [
        f"{brick}: the brick is down: gluster volume start {wanted} force"
        for brick, serves in sorted(bricks.items())
        if not serves
    ]
    if known and not bricks:
        found.append("unknown, no node reported its bricks in time")
    elif len(known) == len(expected.names) and len(bricks) < number:
        found.append(f"only {len(bricks)} of the volume's {number} bricks are known")
    if known and not heals:
        found.append("unknown, no node reported in time whether files need healing")
    elif any(heals):
        found.append(f"{max(heals)} files need healing: gluster volume heal {wanted} info")
    state = f"{sum(bricks.values())} of {number} bricks serve" if bricks else ""
    return Layer(state, tuple(found))


def _bricks_lost(known: Mapping[str, Seen], expected: Expected) -> list[str]:
    found, wanted, brick = [], expected.data.gluster_volume, expected.data.gluster_brick
    for name, seen in known.items():
        store = seen.gluster
        volume = store.volume(wanted) if store is not None else None
        if store is not None and store.brick != "used" and volume is not None and name in volume.holders:
            found.append(
                f"{name}: {brick} is not the brick it was. Is its disk mounted (findmnt, /etc/fstab)? If it was emptied, or is another disk: "
                f"'pyinfra inventory.py tasks/replace.py --data node={name}' has the others fill it"
            )
    return found


def _vip(known: Mapping[str, Seen], expected: Expected) -> Layer:
    found, address = [], expected.data.vip
    holders = [name for name, seen in known.items() if seen.vip.held]
    found += [f"{name}: unknown, whether it has {address}" for name, seen in known.items() if seen.vip.held is None]
    everyone_said = len(known) == len(expected.names) and not found
    if len(holders) > 1:
        found.append(
            f"{' and '.join(holders)} both have {address}: remove it from one of them (ip address del), and look at crm_mon there"
        )
    elif not holders and everyone_said:
        found.append(f"no node has {address}: crm_mon -1rf")
    elif not holders:
        found.append(f"unknown, none of the nodes that answered has {address}")
    machines = [seen.machine for seen in known.values() if seen.machine is not None]
    if len(machines) == len(expected.names):
        ours = {address for machine in machines for address in machine.hardware}
        answering = {machine.vip_holder for machine in machines if machine.vip_holder}
        answering |= {address for seen in known.values() for address in seen.vip.claimants or ()}
        found += [f"{one}, not in the inventory, answers for {address}" for one in sorted(answering - ours)]
    found += dropped_by_networkd({name: seen.machine for name, seen in known.items()}, address)
    found += pages.find_page_problems(known, expected)
    status = next((seen.cluster.status for seen in known.values() if seen.cluster and seen.cluster.status), None)
    if status is not None:
        found += misplaced(status, vip.WEB, vip.ADDRESS, expected.names)
    return Layer(f"{address} on {', '.join(holders) or 'no node'}", tuple(found))
