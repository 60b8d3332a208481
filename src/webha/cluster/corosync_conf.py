"""Parsing of corosync.conf, and the settings that can be changed while Corosync runs."""

SHIPPED_NAME = "debian"  # the single-node cluster that Debian's corosync package configures

# Settings that `corosync-cfgtool -R` reloads without the node leaving the membership (corosync.conf(5)). All others
# take effect only after a restart.
RELOADABLE = (
    "totem.token",
    "totem.token_coefficient",
    "totem.consensus",
    "totem.crypto_cipher",
    "totem.crypto_hash",
    "totem.interface.knet_ping_timeout",
    "logging.",
    # knet adds and removes nodes at run time (exec/totemconfig.c, compute_and_set_totempg_interfaces), and votequorum
    # recounts the votes (exec/votequorum.c, votequorum_refresh_config). The address of a node id cannot change
    # (check_things_have_not_changed).
    "nodelist.",
    "quorum.expected_votes",
)
# Settings that must match on all nodes for them to see each other. A node restarted with a new value would be isolated.
ALIKE = ("totem.cluster_name", "totem.transport", "totem.interface.")


def flatten(configuration: str) -> dict[str, str]:
    """Parse corosync.conf into dotted keys; the n-th ``node`` section becomes ``nodelist.node.n``."""
    values: dict[str, str] = {}
    path: list[str] = []
    node_count = 0
    for raw in configuration.splitlines():
        line = raw.split("#", 1)[0].strip()
        if line.endswith("{"):
            section = line[:-1].strip()
            if section == "node":
                section, node_count = f"node.{node_count}", node_count + 1
            path.append(section)
        elif line == "}":
            del path[-1:]  # tolerate an extra closing brace; rejecting it is Corosync's job
        elif ":" in line:
            key, _, value = line.partition(":")
            values[".".join([*path, key.strip()])] = value.strip()
    return values


def numbered(configuration: str) -> dict[int, tuple[str, str]]:
    """Return each node's (name, address) from corosync.conf, keyed and sorted by node id."""
    values = flatten(configuration)
    nodes_by_id = {}
    for key, node_id in values.items():
        if key.startswith("nodelist.") and key.endswith(".nodeid") and node_id.isdigit():
            key_prefix = key.removesuffix("nodeid")
            nodes_by_id[int(node_id)] = values.get(f"{key_prefix}name", ""), values.get(f"{key_prefix}ring0_addr", "")
    return dict(sorted(nodes_by_id.items()))


def ring(configuration: str) -> tuple[tuple[str, str], ...]:
    """Return each node's (name, address) from corosync.conf, in the order of the node ids."""
    return tuple(numbered(configuration).values())


def cluster_name(configuration: str | None) -> str | None:
    return flatten(configuration).get("totem.cluster_name") if configuration else None
