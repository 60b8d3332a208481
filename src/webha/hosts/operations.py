"""Operations that keep the names of all nodes in each node's /etc/hosts (how-to §2.1.2)."""

from collections.abc import Iterable

from pyinfra.context import host

from webha.ground import shell
from webha.ground.inventory import Node
from webha.hosts.decisions import CLOUD_INIT_NAMES, elsewhere, with_nodes, without_nodes
from webha.hosts.facts import HOSTS, TEMPLATE, Hosts
from webha.machine.operations import Commands, File, place
from webha.run.looks import operation, read_or_refuse

# cloud-init rewrites /etc/hosts at every boot if manage_etc_hosts is on. User data overrides this file, so cloud-init's
# template gets the same entries as well.
CLOUD_INIT = File(
    "/etc/cloud/cloud.cfg.d/99-webha-hosts.cfg",
    "# The cluster's names come from /etc/hosts.\nmanage_etc_hosts: false\n",
)


@operation()
def names(nodes: Iterable[Node], present: bool = True) -> Commands:
    """Manage a block with the names of all nodes in /etc/hosts and in cloud-init's template for it.

    The loopback line with the node's own name is commented out. The operation fails if a file cannot be read, or if an
    unmanaged line maps a node's name to another address.

    + nodes: all nodes of the cluster
    + present: whether the block should exist; ``False`` restores the original files

    Example::

        node_entries(nodes=[Node("web1", "10.0.0.11", "web1.example.org")], present=True)
    """
    state = read_or_refuse(
        Hosts,
        f"{HOSTS} (or {TEMPLATE}) cannot be read or is not UTF-8, and rewriting it would lose text: "
        f"iconv -f latin1 -t utf-8 {HOSTS}",
    )
    node_list = list(nodes)
    # Check the edited text, so that lines that will be commented out do not count as conflicts.
    if present and (conflicts := elsewhere(with_nodes(state.hosts, node_list), node_list, host.name)):
        raise shell.RefusedError("; ".join(conflicts))
    changes = []
    for path, text in ((HOSTS, state.hosts), (TEMPLATE, state.template)):
        if text is None:
            continue
        placeholders = CLOUD_INIT_NAMES if path == TEMPLATE else ()
        new_text = with_nodes(text, node_list, placeholders) if present else without_nodes(text)
        if new_text != text:
            changes.append(File(path, new_text))
    if not changes:
        host.noop("names are as they should be")
        return
    if state.template is not None:  # This comes first, so that an interrupted run still finds entries to change and repeats it.
        yield place(CLOUD_INIT) if present else shell.run("rm", "-f", CLOUD_INIT.path)
    for change in changes:
        yield place(change)


@operation()
def known(nodes: Iterable[Node]) -> Commands:
    """Fail unless this node's /etc/hosts lists every node and has no conflicting entries.

    This operation never changes anything.

    + nodes: all nodes of the cluster

    Example::

        assert_node_entries(nodes=[Node("web1", "10.0.0.11", "web1.example.org")])
    """
    state = host.get_fact(Hosts)
    node_list = list(nodes)
    missing = [
        node.name for node in node_list if state is None or f"{node.address} {node.fqdn} {node.name}\n" not in state.hosts
    ]
    if state is None or missing:
        yield shell.refusal(f"{HOSTS} does not name {', '.join(missing)}: run tasks/hosts.py first")
    elif conflicts := elsewhere(state.hosts, node_list, host.name):
        yield shell.refusal("; ".join(conflicts))
    else:
        host.noop("every node is known by name")
