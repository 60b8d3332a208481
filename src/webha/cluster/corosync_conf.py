"""Parsing of corosync.conf, and the settings that can be changed while Corosync runs."""

DEBIAN_DEFAULT_CLUSTER_NAME = "debian"  # the single-node cluster that Debian's corosync package configures

# Settings that `corosync-cfgtool -R` reloads without the node leaving the membership (corosync.conf(5)). All others
# take effect only after a restart.
RELOADABLE_SETTINGS = (
    "totem.token",
    "totem.token_coefficient",
    "totem.consensus",
    "totem.knet_mtu",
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
CLUSTER_WIDE_SETTINGS = ("totem.cluster_name", "totem.transport", "totem.interface.")


def parse_dotted_keys(configuration: str) -> dict[str, str]:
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


def parse_nodes_by_id(configuration: str) -> dict[int, tuple[str, str]]:
    """Return each node's (name, address) from corosync.conf, keyed and sorted by node id."""
    values = parse_dotted_keys(configuration)
    nodes_by_id = {}
    for key, node_id in values.items():
        if key.startswith("nodelist.") and key.endswith(".nodeid") and node_id.isdigit():
            key_prefix = key.removesuffix("nodeid")
            nodes_by_id[int(node_id)] = values.get(f"{key_prefix}name", ""), values.get(f"{key_prefix}ring0_addr", "")
    return dict(sorted(nodes_by_id.items()))


def parse_nodelist(configuration: str) -> tuple[tuple[str, str], ...]:
    """Return each node's (name, address) from corosync.conf, in the order of the node ids."""
    return tuple(parse_nodes_by_id(configuration).values())


def parse_cluster_name(configuration: str | None) -> str | None:
    return parse_dotted_keys(configuration).get("totem.cluster_name") if configuration else None
