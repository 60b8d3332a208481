"""Corosync and Pacemaker: one key, one configuration, all nodes online (the document's §2.3.2)."""

from collections.abc import Generator, Iterable

from pyinfra.api.command import PyinfraCommand, StringCommand
from pyinfra.context import host

from webha.cluster import administration, cib, conflicts, decisions
from webha.cluster.facts import (
    CONFIGURATION,
    KEY,
    LOOK_AT_PAGE,
    RUNNING_CONFIGURATION,
    RUNNING_KEY,
    Cluster,
    LiveCib,
    SitePage,
)
from webha.cluster.manifest import COPY_CIB
from webha.cluster.patch import PATCH
from webha.ground import shell
from webha.ground.forms import all_of
from webha.machine.operations import Commands
from webha.run import ending
from webha.run.across import Nodes, facts_of_all, is_due, read_secret, run_or_refuse
from webha.run.looks import operation, read_or_refuse

_FIRST_PAGE_TIMEOUT = 300
_DIAGNOSIS = "timeout 10 crm_mon -1rf; journalctl -u corosync -u pacemaker -n 15 --no-pager -o cat"


@operation()
def stray_removed(cluster_name: str, nodes: Iterable[str]) -> Commands:
    """Own that no other cluster lives on this node: Debian's shipped one-node cluster "debian" is stopped and forgotten, but for a copy of
    its configuration in /var/backups.

    Ours that runs as that one, its corosync.conf lost, is stopped; its configuration stays where no other of the ``nodes`` has it.
    Does nothing where the node is bare or ours; refuses where it belongs to somebody else's cluster.
    """
    peers = facts_of_all(Cluster, nodes)
    verdict = decisions.classify_existing_cluster(peers[host.name], cluster_name, peers)
    if is_due(verdict):
        forget = f"; {COPY_CIB}; rm -rf /var/lib/pacemaker/cib/* /var/lib/corosync/ringid_*"
        stop = "systemctl stop pacemaker.service corosync.service"
        yield shell.script(stop if verdict.action == "stop" else stop + forget)


@operation()
def key_made(nodes: Iterable[str]) -> Commands:
    """Own that some node has the ring's key; for the first node only. Made once, where no node has one."""
    verdict = decisions.key(facts_of_all(Cluster, nodes))
    if verdict.action == "refuse":
        yield shell.refusal(verdict.reason)
    elif verdict.action == "make":
        yield shell.script(
            'umask 077; corosync-keygen -k "$1.new" >/dev/null; chmod 400 "$1.new"; mv "$1.new" "$1"', KEY
        )
    else:
        host.noop(verdict.reason)


@operation()
def key_carried(nodes: Iterable[str]) -> Commands:
    """Own that this node has the key that the others have. It passes through this run's memory, never through a file here."""
    peers = facts_of_all(Cluster, nodes)
    verdict = decisions.key(peers)
    mine = peers[host.name]
    if verdict.source is None or mine is None:
        yield shell.refusal(verdict.reason)
    elif mine.key:
        host.noop(verdict.reason)
    else:
        content = read_secret(verdict.source, KEY)
        yield shell.script('umask 077; base64 -d > "$1.new"; chmod 400 "$1.new"; mv "$1.new" "$1"', KEY, stdin=content)


@operation()
def key_rotated(nodes: Iterable[str]) -> Generator[PyinfraCommand, None, None]:
    """Give the ring another key on all ``nodes`` while it runs; for one node only. A verb: it always does.

    The key comes to every node first; then corosync takes it on all of them in one reload of its own (corosync 3.1, knet). A run that
    was cut off leaves a key on disk that does not run: the next one goes on with another.
    """
    names, own = all_of(nodes), host.name
    peers = facts_of_all(Cluster, names)
    if missing := [name for name, one in peers.items() if one is None or not one.runs]:
        raise shell.RefusedError(
            f"Corosync on {', '.join(missing)} is not running or does not answer: that node would keep the old key"
        )
    if apart := [line for one in peers.values() if one is not None for line in decisions.offline(one.status, names)]:
        raise shell.RefusedError(f"{'; '.join(dict.fromkeys(apart))}: an offline node would keep the old key")
    all_nodes = Nodes()

    def rotate() -> None:
        def on(name: str, text: str, stdin: str | None = None) -> str:
            return all_nodes.run(name, shell.script(text, KEY, stdin=stdin), 60)

        on(own, 'umask 077; corosync-keygen -k "$1.new" >/dev/null')
        content = read_secret(own, f"{KEY}.new")
        for name in names:
            on(name, 'umask 077; base64 -d > "$1.new"; chmod 400 "$1.new"', stdin=content)
        for name in names:
            on(name, 'mv "$1.new" "$1"')
        on(own, "corosync-cfgtool -R")
        for name in names:
            on(name, _note_running())

    if (yield from run_or_refuse(rotate, "{}: run this again".format)):
        yield _online(names, 60)


def _note_running() -> str:
    return (
        f"mkdir -p /run/webha; sha256sum < {KEY} > {RUNNING_KEY}; "
        f"cp {CONFIGURATION} {RUNNING_CONFIGURATION}.new; mv {RUNNING_CONFIGURATION}.new {RUNNING_CONFIGURATION}"
    )


def _online(names: Iterable[str], seconds: int) -> StringCommand:
    conditions = " && ".join(
        f'printf \'%s\' "$s" | grep -q \'<node name="{name}".* online="true".* pending="false"\'' for name in names
    )
    return shell.until(
        f"s=$(timeout 10 crm_mon -1 --output-as=xml) && {conditions} && printf '%s' \"$s\" | grep -q 'with_quorum=\"true\"'",
        seconds,
        f"{', '.join(names)} to be online with quorum",
        _DIAGNOSIS,
    )


@operation()
def configuration_in_force(seconds: int = 120) -> Commands:
    """Own that a running corosync runs the configuration on disk; run it for one node at a time.

    Reloads where corosync can take a change over while it runs (the token, say), else restarts this node's cluster
    stack, resources moving away first. Does nothing where it runs that configuration, or does not run at all.
    Refuses a changed key: nodes with different keys do not see each other, so it needs a stop of the whole cluster.
    """
    verdict = decisions.in_force(host.get_fact(Cluster))
    if verdict.action == "refuse":
        yield shell.refusal(verdict.reason)
    elif verdict.action in ("nothing", "start"):
        host.noop(verdict.reason)
    elif "authkey" in verdict.differing:
        yield shell.refusal(
            "Corosync runs with another key than the one on disk: 'tasks/rotate.py --data part=corosync' gives all nodes a new one while they run"
        )
    elif verdict.action == "reload":
        yield shell.script(f"corosync -t -c {CONFIGURATION}; corosync-cfgtool -R; {_note_running()}")
    else:
        yield shell.script(
            f"corosync -t -c {CONFIGURATION}; systemctl stop pacemaker corosync; systemctl start corosync pacemaker"
        )
        yield _online([host.name], seconds)


@operation()
def former_forgotten(nodes: Iterable[str]) -> Commands:
    """Own that Pacemaker has no node that Corosync no longer has. Run it on every node: each has a memory of its own (crm_node(8), --remove)."""
    former = decisions.former(host.get_fact(Cluster), all_of(nodes))
    if not former:
        host.noop("Pacemaker knows the nodes that there are")
    for one in former:
        yield shell.run("crm_node", "--force", "--remove", one)


@operation()
def online(nodes: Iterable[str], seconds: int = 120, wait: bool = True) -> Commands:
    """Own that all nodes, and no others, are online in one quorate cluster with a coordinator; waits for it (without ``wait``: refuses).

    Does nothing where that is so already. Fails after ``seconds`` with what crm_mon shows.
    """
    names = all_of(nodes)
    peer = host.get_fact(Cluster)
    wrong = decisions.offline(peer.status if peer else None, names)
    if not wrong:
        host.noop("all nodes are online with quorum")
        return
    unknown = decisions.strangers(peer.status if peer else None, names)
    if unknown:
        raise shell.RefusedError(
            "; ".join(unknown) + ": remove it with 'crm_node -R NAME --force', then run this again"
        )
    if not wait:
        raise shell.RefusedError("; ".join(wrong) + ": run tasks/cluster.py first")
    yield _online(names, seconds)


def replace_configuration(live: cib.Cib, configuration: str) -> StringCommand:
    """Return the command that puts ``configuration`` in place of ``live``, in one transaction."""
    return shell.script(PATCH, live.version, stdin=configuration)


@operation()
def configured(wanted: cib.Wanted) -> Commands:
    """Own the properties, resources and constraints of ``wanted`` in the CIB; for one node only.

    Compares with the live CIB first and sends nothing where all is there. Everything of an administrator's own stays:
    other resources, target-role, parameters not named here. Refuses where that is in the way: an object under a name of ours, a
    clone, bundle or group around a resource of ours that cannot run as it should in there.
    """
    live = read_or_refuse(
        LiveCib, "Pacemaker does not answer, so its configuration cannot be read; run tasks/cluster.py first"
    )
    if wrong := conflicts.unfit(live, wanted):
        raise shell.RefusedError("; ".join(wrong))
    configuration, changes = cib.merged(live, wanted)
    if not changes:
        host.noop("the cluster's configuration is as it should be")
        return
    yield replace_configuration(live, configuration)


@operation()
def running(everywhere: str, once: str, nodes: Iterable[str], seconds: int = 180) -> Commands:
    """Own that the cloned resource ``everywhere`` is active on all ``nodes`` and ``once`` on one of them; waits for it.

    Forgets failed actions first where they keep a resource stopped or blocked (their cause may be mended since).
    What an administrator left in Pacemaker is said at the run's end; where that is what keeps them from running, it is refused at
    once, with the command that ends it. Does nothing where all run as they should.
    """
    names = all_of(nodes)
    peer = host.get_fact(Cluster)
    if peer is None or peer.status is None:
        raise shell.RefusedError("Pacemaker does not answer; run tasks/cluster.py first")
    left = administration.administration(peer, (everywhere, f"{everywhere}-clone", once))
    for line in left:
        ending.say_at_end(line)
    if not decisions.misplaced(peer.status, everywhere, once, names):
        host.noop(f"{everywhere} runs on all nodes, {once} on {', '.join(peer.status.places(once))}")
        return
    if forbidden := administration.forbidden(peer, everywhere, once):
        raise shell.RefusedError("; ".join(forbidden))
    for name in (everywhere, once):
        yield shell.run("crm_resource", "--cleanup", "--resource", name)
    located = "timeout 10 crm_resource --resource {} --locate 2>/dev/null | grep -c ' running on: '"
    # "running on" is said of one that only starts, too. Whoever asks for the address then waits 3 s for ARP to fail.
    starts = f"timeout 10 crm_mon -1 --resource {once} 2>/dev/null | grep -q ' Starting '"
    yield shell.until(
        f'[ "$({located.format(everywhere)})" = {len(names)} ] && [ "$({located.format(once)})" = 1 ] && ! {starts}',
        seconds,
        f"{everywhere} to run on all nodes and {once} on one",
        _DIAGNOSIS,
        # On loaded nodes Pacemaker runs one action at a time. Each has its own timeout.
        overtime="crm_resource --wait --timeout=10min >/dev/null 2>&1",
    )


@operation()
def site_reachable(
    address: str,
    resource: str,
    site: str,
    schemes: Iterable[str] = ("http",),
    *,
    empty: bool = False,
    seconds: int = 60,
) -> Commands:
    """Own that a page of ``site`` answers at ``address`` by each of the ``schemes`` (any status below 500), seen from this node; waits for it.

    ``empty``: a site that still waits for its database answers with any status.

    Tells the run's end which node has ``resource``, the address.
    """
    missing = []
    for url in (f"{scheme}://{address}/" for scheme in all_of(schemes)):
        page = host.get_fact(SitePage, url=url)
        if page is not None and page.is_in_maintenance(site):
            ending.say_at_end("The site is in maintenance mode: visitors get its maintenance page.")
        elif page is None or not page.served(site, empty):
            missing.append(url)
    for url in missing:
        # A slow first page is waited for. Each abandoned request would go on rendering, and slow down the next one.
        probe = LOOK_AT_PAGE.format(seconds=_FIRST_PAGE_TIMEOUT, url=f"--connect-timeout 15 {url}")
        yield shell.until(
            f'case "$({probe})" in [{"12345" if empty else "1234"}]??" {site} "*|"503 {site} maintenance") true;; *) false;; esac',
            seconds,
            f"a page of this site at {url} (if another site answers there: run tasks/apache.py, then 'apachectl -S' on its holder)",
            f"{LOOK_AT_PAGE.format(seconds=15, url=url)}; {_DIAGNOSIS}",
        )
    if not missing:
        host.noop(f"a page of this site answers at {address}")
    peer = host.get_fact(Cluster)
    if peer is not None and peer.status is not None:
        ending.served(address, " and ".join(sorted(peer.status.places(resource))) or "no node")


served = site_reachable  # its former name
