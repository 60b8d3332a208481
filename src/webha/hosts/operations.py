"""Operations that keep the names of all nodes in each node's /etc/hosts (how-to §2.1.2)."""

from collections.abc import Iterable, Sequence

from pyinfra.context import host

from webha.ground import shell
from webha.ground.inventory import Node
from webha.hosts.decisions import (
    CLOUD_INIT_PLACEHOLDERS,
    add_node_entries,
    find_conflicting_entries,
    remove_node_entries,
)
from webha.hosts.facts import CLOUD_INIT_TEMPLATE, HOSTS_FILE, HostsFiles
from webha.machine.operations import Commands, File, build_write_command
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.system.hints import TaskHint

# cloud-init rewrites /etc/hosts at every boot if manage_etc_hosts is on. User data overrides this file, so cloud-init's
# template gets the same entries as well.
CLOUD_INIT_CONFIG = File(
    "/etc/cloud/cloud.cfg.d/99-webha-hosts.cfg",
    "# The cluster's names come from /etc/hosts.\nmanage_etc_hosts: false\n",
)


@operation()
def node_entries(nodes: Iterable[Node], present: bool = True, site_names: Sequence[str] = ()) -> Commands:
    """Manage a block with the names of all nodes in /etc/hosts and in cloud-init's template for it.

    The loopback line with the node's own name is commented out. The operation fails if a file cannot be read, or if an
    unmanaged line maps a node's name to another address.

    + nodes: all nodes of the cluster
    + present: whether the block should exist; ``False`` restores the original files
    + site_names: lower-case host names of the site that are to lead to the node itself

    Example::

        node_entries(nodes=[Node("web1", "10.0.0.11", "web1.example.org")], present=True)
    """
    state = read_or_refuse(
        HostsFiles,
        f"{HOSTS_FILE} (or {CLOUD_INIT_TEMPLATE}) cannot be read or is not UTF-8, and rewriting it would lose text: "
        f"convert it with iconv -f latin1 -t utf-8 {HOSTS_FILE}",
    )
    node_list = list(nodes)
    # Check the edited text, so that lines that will be commented out do not count as conflicts.
    if present and (
        conflicts := find_conflicting_entries(add_node_entries(state.hosts, node_list), node_list, host.name)
    ):
        raise shell.RefusedError("; ".join(conflicts))
    changes = []
    for path, text in ((HOSTS_FILE, state.hosts), (CLOUD_INIT_TEMPLATE, state.template)):
        if text is None:
            continue
        placeholders = CLOUD_INIT_PLACEHOLDERS if path == CLOUD_INIT_TEMPLATE else ()
        new_text = add_node_entries(text, node_list, placeholders, site_names) if present else remove_node_entries(text)
        if new_text != text:
            changes.append(File(path, new_text))
    if not changes:
        host.noop("names are as they should be")
        return
    # This comes first, so that an interrupted run still finds entries to change and repeats it.
    if state.template is not None:
        yield (
            build_write_command(CLOUD_INIT_CONFIG)
            if present
            else shell.build_command("rm", "-f", CLOUD_INIT_CONFIG.path)
        )
    for change in changes:
        yield build_write_command(change)


@operation()
def assert_node_entries(nodes: Iterable[Node]) -> Commands:
    """Fail unless this node's /etc/hosts lists every node and has no conflicting entries.

    This operation never changes anything.

    + nodes: all nodes of the cluster
    """
    state = host.get_fact(HostsFiles)
    node_list = list(nodes)
    missing = [
        node.name
        for node in node_list
        if state is None or f"{node.address} {node.fqdn} {node.name}\n" not in state.hosts
    ]
    if state is None or missing:
        yield shell.build_refusal(f"{HOSTS_FILE} does not name {', '.join(missing)}: run {TaskHint('hosts')} first")
    elif conflicts := find_conflicting_entries(state.hosts, node_list, host.name):
        yield shell.build_refusal("; ".join(conflicts))
    else:
        host.noop("every node is known by name")
