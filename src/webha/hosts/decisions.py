"""Editing of the cluster's block in /etc/hosts, and detection of conflicting lines (how-to §2.1.2)."""

from collections.abc import Iterable

from webha.ground.inventory import Node
from webha_node.acme.dns_check import LOCAL_SITE_ADDRESS

BEGIN_MARKER = "# webha: the cluster's nodes"
END_MARKER = "# webha: end"
DISABLED_LINE_PREFIX = "# webha hides: "
CLOUD_INIT_PLACEHOLDERS = ("{{fqdn}}", "{{hostname}}")


def add_node_entries(
    text: str, nodes: Iterable[Node], own_names: Iterable[str] = (), site_names: Iterable[str] = ()
) -> str:
    """Return the hosts file ``text`` with a block that lists every node.

    Debian maps a host's own name to 127.0.1.1, which would make Galera, Corosync and Gluster announce an address that
    no other node can reach. Such a loopback line is commented out if it has a node's name or one of ``own_names`` (the
    placeholders of a cloud-init template), so that :func:`remove_node_entries` can restore it. All other lines are
    unchanged.

    The block maps ``site_names`` to the node itself, except for names that another line has already.
    """
    node_list = list(nodes)
    node_names = set(own_names)
    for node in node_list:
        node_names.update((node.name, node.fqdn))
    entries = [f"{node.address} {node.fqdn} {node.name}" for node in node_list]
    other_lines = [_comment_out_loopback_line(line, node_names) for line in _split_lines(remove_node_entries(text))]
    taken_names: set[str] = set()
    for line in (*other_lines, *entries):
        taken_names.update(name.lower() for name in _split_fields(line))
    entries += [f"{LOCAL_SITE_ADDRESS} {name}" for name in site_names if name not in taken_names]
    return "\n".join([*other_lines, BEGIN_MARKER, *entries, END_MARKER]) + "\n"


def remove_node_entries(text: str) -> str:
    """Return the hosts file ``text`` as it was before :func:`add_node_entries`.

    If the block's end marker is missing, its lines are kept, because they may be the administrator's.
    """
    other_lines: list[str] = []
    block: list[str] | None = None
    for line in _split_lines(text):
        if line == BEGIN_MARKER:
            if block:
                other_lines += block
            block = []
        elif line == END_MARKER and block is not None:
            block = None
        elif block is not None:
            block.append(line)
        else:
            other_lines.append(line)
    if block:
        other_lines += block
    return "".join(f"{line.removeprefix(DISABLED_LINE_PREFIX)}\n" for line in other_lines)


def _split_lines(text: str) -> list[str]:
    """Split ``text`` at newline characters only.

    ``str.splitlines`` also splits at other characters, which must be preserved in the administrator's lines.
    """
    lines = text.split("\n")
    return lines if lines[-1] else lines[:-1]


def _split_fields(line: str) -> list[str]:
    """Return the address and the names on a line, without its comment."""
    return line.split("#", 1)[0].split()


def find_conflicting_entries(text: str, nodes: Iterable[Node], local_node: str) -> list[str]:
    """Return a message for each line of a hosts file that maps a node's name to a wrong IPv4 address.

    Such a line overrides the managed block, or is returned alongside it. Fully qualified names are not checked, because
    nothing in the stack looks them up. A loopback address is allowed for ``local_node``, the node that the file belongs
    to: only Gluster resolves names, and it takes that address to mean itself.
    """
    problems = []
    for line in _split_lines(text):
        fields = _split_fields(line)
        if not fields:
            continue
        address, *names = fields
        line_names = {name.lower() for name in names}
        for node in nodes:
            is_own_loopback = address.startswith("127.") and node.name == local_node
            if node.name.lower() in line_names and "." in address and address != node.address and not is_own_loopback:
                problems.append(
                    f"{local_node}'s /etc/hosts says that {node.name} is {address} ({line.strip()}), "
                    f"but it must be {node.address}: remove that line"
                )
    return problems


def _comment_out_loopback_line(line: str, node_names: set[str]) -> str:
    fields = _split_fields(line)
    if fields and fields[0].startswith("127.") and fields[0] != "127.0.0.1" and node_names & set(fields[1:]):
        return DISABLED_LINE_PREFIX + line
    return line
