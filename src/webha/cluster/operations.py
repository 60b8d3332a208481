"""Operations that set up Corosync and Pacemaker and wait for the cluster (§2.3.2 of the how-to)."""

from collections.abc import Generator, Iterable

from pyinfra.api.command import PyinfraCommand, StringCommand
from pyinfra.context import host

from webha.cluster import admin_overrides, cib, conflicts, decisions
from webha.cluster.facts import (
    AUTHKEY_PATH,
    CIB_PATH,
    COROSYNC_CONF_PATH,
    PAGE_CHECK_COMMAND,
    RECOVERY_MARKER_PATH,
    RUNNING_CONF_PATH,
    RUNNING_KEY_DIGEST_PATH,
    Cluster,
    LiveCib,
    SitePage,
)
from webha.cluster.manifest import BACK_UP_CIB_COMMAND
from webha.cluster.online import DIAGNOSTICS_COMMAND, build_online_wait_command
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.problem import STATUS_HINT, list_messages
from webha.ground.scripts import load_script
from webha.ground.verdict import Action
from webha.machine.operations import Commands
from webha.run import summary
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import NodeRunner, get_fact_from_hosts, needs_action, read_secret_file, run_or_refuse
from webha_node.system.hints import TaskHint

_FIRST_PAGE_TIMEOUT_SECONDS = 300
_INSTALL_KEY_SCRIPT = 'chmod 400 "$1.new"; sync "$1.new"; mv "$1.new" "$1"; sync "${1%/*}"'
_RECORD_RUNNING_CONFIG_SCRIPT = (
    f"mkdir -p /run/webha; sha256sum < {AUTHKEY_PATH} > {RUNNING_KEY_DIGEST_PATH}; "
    f"cp {COROSYNC_CONF_PATH} {RUNNING_CONF_PATH}.new; mv {RUNNING_CONF_PATH}.new {RUNNING_CONF_PATH}"
)


@operation()
def remove_default_cluster(cluster_name: str, nodes: Iterable[str]) -> Commands:
    """Remove Debian's default single-node cluster "debian" from this node.

    The cluster is stopped and its CIB is deleted, after a copy has been saved in /var/backups. A managed cluster that
    lost its corosync.conf and now runs as the default cluster is stopped too. Its CIB is kept unless another node runs
    the real cluster.

    Does nothing if the node has no cluster or a managed one. Fails if the node belongs to a foreign cluster.

    + cluster_name: name of the managed cluster
    + nodes: names of all nodes in the cluster
    """
    peers = get_fact_from_hosts(Cluster, nodes)
    verdict = decisions.classify_existing_cluster(peers[host.name], cluster_name, peers)
    if needs_action(verdict):
        discard_cib = f"; {BACK_UP_CIB_COMMAND}; rm -rf /var/lib/pacemaker/cib/* /var/lib/corosync/ringid_*"
        stop = "systemctl stop pacemaker.service corosync.service"
        yield shell.build_script(stop if verdict.action == Action.STOP else stop + discard_cib)


@operation()
def generate_authkey(nodes: Iterable[str]) -> Commands:
    """Generate the Corosync key if no node has one yet.

    Run it on the first node only.

    + nodes: names of all nodes in the cluster

    Example::

        generate_authkey(nodes=["web1", "web2", "web3"])
    """
    verdict = decisions.decide_key_source(get_fact_from_hosts(Cluster, nodes))
    if verdict.action == Action.CARRY:
        host.noop(verdict.reason)
    elif needs_action(verdict):
        yield shell.build_script(
            f'umask 077; corosync-keygen -k "$1.new" >/dev/null; {_INSTALL_KEY_SCRIPT}', AUTHKEY_PATH
        )


@operation()
def copy_authkey(nodes: Iterable[str]) -> Commands:
    """Copy the Corosync key from another node if this node does not have it.

    The key passes through the control machine's memory and is never written to a file there.

    + nodes: names of all nodes in the cluster

    Example::

        copy_authkey(nodes=["web1", "web2", "web3"])
    """
    peers = get_fact_from_hosts(Cluster, nodes)
    verdict = decisions.decide_key_source(peers)
    local_state = peers[host.name]
    if verdict.source is None or local_state is None:
        yield shell.build_refusal(verdict.reason)
    elif local_state.key:
        host.noop(verdict.reason)
    else:
        content = read_secret_file(verdict.source, AUTHKEY_PATH)
        yield shell.build_script(f'umask 077; base64 -d > "$1.new"; {_INSTALL_KEY_SCRIPT}', AUTHKEY_PATH, stdin=content)


@operation()
def rotate_authkey(nodes: Iterable[str]) -> Generator[PyinfraCommand]:
    """Replace the Corosync key on all nodes while the cluster is running.

    Run it on one node only. It is not idempotent: every call generates a new key.

    The key is first copied to every node. A single Corosync reload then activates it on all of them (Corosync 3.1,
    knet). An interrupted run leaves a key on disk that is not in use; the next run replaces it with another new key.

    + nodes: names of all nodes in the cluster
    """
    names, local_name = to_tuple(nodes), host.name
    peers = get_fact_from_hosts(Cluster, names)
    if missing := [name for name, peer in peers.items() if peer is None or not peer.is_running]:
        raise shell.RefusedError(
            f"Corosync on {', '.join(missing)} is not running or does not answer: that node would keep the old key, "
            "so the Corosync key cannot be rotated"
        )
    statuses = [peer.status for peer in peers.values() if peer is not None]
    problems = [problem for status in statuses for problem in decisions.find_membership_problems(status, names)]
    if messages := dict.fromkeys(list_messages(problems)):
        raise shell.RefusedError(
            f"{'; '.join(messages)}: an offline node would keep the old key, so the Corosync key cannot be rotated"
        )
    all_nodes = NodeRunner()

    def distribute_and_reload_key() -> None:
        def run_on_node(name: str, script: str, stdin: str | None = None) -> str:
            return all_nodes.run(name, shell.build_script(script, AUTHKEY_PATH, stdin=stdin), 60)

        run_on_node(local_name, 'umask 077; corosync-keygen -k "$1.new" >/dev/null')
        content = read_secret_file(local_name, f"{AUTHKEY_PATH}.new")
        for name in names:
            run_on_node(name, 'umask 077; base64 -d > "$1.new"; chmod 400 "$1.new"', stdin=content)
        for name in names:
            run_on_node(name, _INSTALL_KEY_SCRIPT)
        run_on_node(local_name, "corosync-cfgtool -R")
        for name in names:
            run_on_node(name, _RECORD_RUNNING_CONFIG_SCRIPT)

    if (yield from run_or_refuse(distribute_and_reload_key, "{}: run this again".format)):
        yield build_online_wait_command(names, 60)


@operation()
def activate_configuration(seconds: int = 120) -> Commands:
    """Make a running Corosync use the configuration on disk.

    Run it on one node at a time. It reloads Corosync if the change allows that (the token timeout, for example).
    Otherwise it restarts this node's cluster stack, after the resources have moved away. Does nothing if Corosync is
    stopped or already uses this configuration.

    Fails if the key has changed: nodes with different keys cannot see each other, so they cannot switch one at a time.

    + seconds: how long to wait for the node to come back online after a restart

    Example::

        activate_configuration(seconds=120)
    """
    verdict = decisions.decide_config_activation(host.get_fact(Cluster))
    if verdict.action == Action.REFUSE:
        yield shell.build_refusal(verdict.reason)
    elif verdict.action in (Action.NOTHING, Action.START):
        host.noop(verdict.reason)
    elif "authkey" in verdict.differing:
        yield shell.build_refusal(
            f"Corosync runs with another key than the one on disk: '{TaskHint('rotate', part='corosync')}' gives all "
            "nodes a new key without downtime"
        )
    elif verdict.action == Action.RELOAD:
        yield shell.build_script(
            f"corosync -t -c {COROSYNC_CONF_PATH}; corosync-cfgtool -R; {_RECORD_RUNNING_CONFIG_SCRIPT}; "
            # A reload resets the expected votes, which would stop a recovered node before the new ones have joined.
            f"[ ! -e {RECOVERY_MARKER_PATH} ] || corosync-quorumtool -s >/dev/null || corosync-quorumtool -e 1"
        )
    else:
        yield shell.build_script(
            f"corosync -t -c {COROSYNC_CONF_PATH}; systemctl stop pacemaker corosync; "
            "systemctl start corosync pacemaker"
        )
        yield build_online_wait_command([host.name], seconds)


# Every node gets the same text and version, so it does not matter whose copy wins the first election. The CIB of a
# running cluster has a higher epoch, and replaces this one on a node that joins it.
_INITIAL_CIB_SCRIPT = """
[ ! -e "$1" ] && ! systemctl -q is-active pacemaker.service || exit 0
umask 077; cibadmin --empty | sed -e 's/ epoch="[0-9]*"/ epoch="1"/' -e "s|<crm_config/>|$2|" > "$1.new"
chown hacluster:haclient "$1.new"; sync "$1.new"; mv "$1.new" "$1"
"""
_FENCING_DISABLED_XML = (
    '<crm_config><cluster_property_set id="cib-bootstrap-options">'
    '<nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>'
    "</cluster_property_set></crm_config>"
)


@operation()
def initial_cib() -> Commands:
    """Write a CIB with fencing disabled before Pacemaker starts for the first time.

    With an empty CIB, the first transition fails because there is no fencing device. Pacemaker 3.0's scheduler then
    logs "Configuration errors found" at every transition until it is restarted. Does nothing if the node has a CIB.
    """
    peer = read_or_refuse(Cluster)
    if peer.has_cib or peer.pacemaker == "active":
        host.noop("this node has a CIB")
    else:
        yield shell.build_script(_INITIAL_CIB_SCRIPT, CIB_PATH, _FENCING_DISABLED_XML)


# $1 is a node's name or ID. Pacemaker 2.1's controller sometimes misses the request although crm_node succeeds. It then
# keeps the node in its cache, which "crm_node --list" shows, and adds it to the CIB again when another node joins.
_REMOVE_NODE_SCRIPT = f"""
remove() {{ crm_node --force --remove "$1"; }}
is_removed() {{ nodes=$(crm_node --list) && ! echo "$nodes" | cut -d ' ' -f 1,2 | tr ' ' '\\n' | grep -qxF -- "$1"; }}
remove "$1"
{shell.build_wait_loop('is_removed "$1" || { remove "$1"; false; }', 60, "Pacemaker to forget the node that left")}
"""


@operation()
def remove_departed_nodes(nodes: Iterable[str]) -> Commands:
    """Remove the nodes from Pacemaker that are no longer in Corosync's nodelist.

    Run it on every node, because each has its own node cache (crm_node(8), --remove).

    + nodes: names of all nodes in the cluster
    """
    departed = decisions.find_departed_nodes(host.get_fact(Cluster), to_tuple(nodes))
    if not departed:
        host.noop("Pacemaker's node list is up to date")
    for node in departed:
        yield shell.build_script(_REMOVE_NODE_SCRIPT, node)


@operation()
def wait_for_nodes_online(nodes: Iterable[str], seconds: int = 120, wait: bool = True) -> Commands:
    """Wait until all nodes, and no others, are online in one quorate cluster with a coordinator (DC).

    Does nothing if they already are. On a timeout it fails with the output of crm_mon.

    + nodes: names of all nodes in the cluster
    + seconds: how long to wait
    + wait: whether to wait; if False, fail at once when the cluster is not complete

    Example::

        wait_for_nodes_online(nodes=["web1", "web2", "web3"], seconds=120)
    """
    names = to_tuple(nodes)
    peer = host.get_fact(Cluster)
    problems = list_messages(decisions.find_membership_problems(peer.status if peer else None, names))
    if not problems:
        host.noop("all nodes are online with quorum")
        return
    unknown = decisions.describe_unknown_nodes(peer.status if peer else None, names)
    if unknown:
        raise shell.RefusedError(
            "; ".join(unknown) + ": remove it with 'crm_node -R NAME --force', then run this again"
        )
    if not wait:
        raise shell.RefusedError("; ".join(problems) + f": run {TaskHint('cluster')} first")
    yield build_online_wait_command(names, seconds)


def build_cib_patch_command(live: cib.Cib, configuration: str) -> StringCommand:
    """Return the command that replaces the configuration of the ``live`` CIB in one transaction."""
    return shell.build_script(load_script("cluster/patch_cib"), live.version, stdin=configuration)


@operation()
def cib_objects(wanted: cib.DesiredCib) -> Commands:
    """Manage properties, resources and constraints in Pacemaker's CIB.

    Run it on one node only. It compares with the live CIB first and sends nothing if there is no difference. An
    administrator's additions are preserved: other resources, target-role, and parameters that are not named here.

    Fails if a foreign object is in the way: one that uses a managed id, or a clone, bundle or group in which a managed
    resource cannot run as intended.

    + wanted: the managed properties, resources and constraints, as a ``DesiredCib``

    Example::

        cib_objects(wanted=DesiredCib(properties={"stonith-enabled": "false"}))
    """
    live = read_or_refuse(LiveCib)
    if problems := conflicts.find_merge_conflicts(live, wanted):
        raise shell.RefusedError("; ".join(problems))
    configuration, changes = cib.merge_desired_objects(live, wanted)
    if not changes:
        host.noop("the cluster's configuration is as it should be")
        return
    yield build_cib_patch_command(live, configuration)


@operation()
def wait_for_resources(everywhere: str, once: str, nodes: Iterable[str], seconds: int = 180) -> Commands:
    """Wait until a cloned resource runs on all nodes and a second resource runs on exactly one.

    Does nothing if both already do. Otherwise it first cleans up failed actions, which can keep a resource stopped or
    blocked after their cause has been fixed.

    An administrator's manual overrides in Pacemaker are reported at the end of the run. If one of them keeps the
    resources from running, the operation fails at once and names the command that undoes it.

    + everywhere: id of the cloned primitive that must run on all nodes
    + once: id of the resource that must run on exactly one node
    + nodes: names of all nodes in the cluster
    + seconds: how long to wait

    Example::

        wait_for_resources(everywhere="WebServer", once="HA_VIP", nodes=["web1", "web2", "web3"])
    """
    names = to_tuple(nodes)
    peer = host.get_fact(Cluster)
    if peer is None or peer.status is None:
        raise shell.RefusedError(f"Pacemaker does not answer; run {TaskHint('cluster')} first")
    overrides = list_messages(admin_overrides.describe_overrides(peer, (everywhere, f"{everywhere}-clone", once)))
    for line in overrides:
        summary.add_final_note(line)
    if not decisions.find_placement_problems(peer.status, everywhere, once, names):
        host.noop(f"{everywhere} runs on all nodes, {once} on {', '.join(peer.status.get_active_nodes(once))}")
        return
    if blockers := admin_overrides.describe_blocking_overrides(peer, everywhere, once):
        raise shell.RefusedError("; ".join(blockers))
    for name in (everywhere, once):
        yield shell.build_command("crm_resource", "--cleanup", "--resource", name)
    count_instances = "timeout 10 crm_resource --resource {} --locate 2>/dev/null | grep -c ' running on: '"
    # crm_resource also prints "running on" for a resource that is still starting. A client that connects to the address
    # at that point waits 3 s for ARP to fail.
    is_starting = f"timeout 10 crm_mon -1 --resource {once} 2>/dev/null | grep -q ' Starting '"
    yield shell.build_wait_command(
        (
            f'[ "$({count_instances.format(everywhere)})" = {len(names)} ] && '
            f'[ "$({count_instances.format(once)})" = 1 ] && ! {is_starting}'
        ),
        seconds,
        f"{everywhere} to run on all nodes and {once} on one",
        DIAGNOSTICS_COMMAND,
        # On busy nodes Pacemaker runs one action at a time, and each action has its own timeout.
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
    active_only: bool = False,
) -> Commands:
    """Wait until this node gets a page of the site from an address, with any status below 500.

    The site's maintenance page counts too. The summary at the end of the run names the node that has the address.

    + address: address to request, usually the virtual IP
    + resource: id of the Pacemaker resource that provides the address
    + site: name that the site must send in its X-Webha-Site header
    + schemes: URL schemes to check, "http" and/or "https"
    + empty: whether the site may still lack its database, in which case any status is accepted
    + seconds: how long to wait for each scheme
    + active_only: whether to do nothing unless this node runs ``resource``, for an address that others cannot reach

    Example::

        site_reachable(address="192.0.2.10", resource="HA_VIP", site="hacloud", schemes=["http", "https"])
    """
    peer = host.get_fact(Cluster)
    if active_only and peer and peer.status and host.name not in peer.status.get_active_nodes(resource):
        host.noop("the active node checks the page")
        return
    failing_urls = []
    for url in (f"{scheme}://{address}/" for scheme in to_tuple(schemes)):
        page = host.get_fact(SitePage, url=url)
        if page is not None and page.is_in_maintenance(site):
            summary.add_final_note(f"{url} answers 503, because it is closed or in maintenance mode: see {STATUS_HINT}")
        elif page is None or not page.is_served_by(site, empty):
            failing_urls.append(url)
    for url in failing_urls:
        # Wait for a slow first page instead of retrying. Each abandoned request would keep rendering and slow down the
        # next one.
        page_check = PAGE_CHECK_COMMAND.format(seconds=_FIRST_PAGE_TIMEOUT_SECONDS, url=f"--connect-timeout 15 {url}")
        yield shell.build_wait_command(
            (
                f'case "$({page_check})" in [{"12345" if empty else "1234"}]??" {site} "*|"503 {site} maintenance") '
                "true;; *) false;; esac"
            ),
            seconds,
            (
                f"a page of this site at {url} (if another site answers there: run {TaskHint('apache')}, then "
                "'apachectl -S' on the active node)"
            ),
            f"{PAGE_CHECK_COMMAND.format(seconds=15, url=url)}; {DIAGNOSTICS_COMMAND}",
        )
    if not failing_urls:
        host.noop(f"a page of this site answers at {address}")
    peer = host.get_fact(Cluster)
    if peer is not None and peer.status is not None:
        summary.report_page_served(address, " and ".join(sorted(peer.status.get_active_nodes(resource))) or "no node")
