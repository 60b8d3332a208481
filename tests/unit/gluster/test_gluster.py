"""Parsers for gluster's XML output, and the decisions about peers, volume creation and options."""

import pytest

from webha.gluster.decisions import decide_peer_probes, decide_volume_creation, find_differing_options
from webha.gluster.state import GlusterNodeState, PoolMember, Volume, get_mount_unit_name, parse_pool, parse_volumes
from webha.ground.probe import ProbeError

NAMES = ("a", "b", "c")
ALIASES = {name: (f"10.0.0.{i}", f"{name}.example.org") for i, name in enumerate(NAMES, 1)}
BRICKS = ("a:/gluster", "b:/gluster", "c:/gluster")


def make_cli_xml(body, code=0, message=""):
    return f"<cliOutput><opRet>{code}</opRet><opErrno>1</opErrno><opErrstr>{message}</opErrstr>{body}</cliOutput>"


def make_peer_xml(*names, connected=1, state=3):
    hostnames = "".join(f"<hostname>{name}</hostname>" for name in names)
    return (
        f"<peer><hostname>{names[0]}</hostname><hostnames>{hostnames}</hostnames>"
        f"<connected>{connected}</connected><state>{state}</state></peer>"
    )


def make_pool(*names):
    return tuple(PoolMember(name if isinstance(name, tuple) else (name,), True, "3") for name in names)


def make_node_state(**changes):
    return GlusterNodeState(**{"installed": True, "glusterd": "active", "pool": (), "volumes": ()} | changes)


def make_volume(status="Started", bricks=BRICKS, replica=3, **options):
    return Volume("fs_ha", status, replica, bricks, options)


@pytest.mark.parametrize("parse", [parse_pool, parse_volumes])
@pytest.mark.parametrize(
    ("text", "message"),
    [
        (make_cli_xml("", -1, "Another transaction is in progress"), "Another transaction"),
        ("Connection failed. Please check if gluster daemon is operational.", "Connection failed"),
        ("", "no element"),
        (make_cli_xml("")[:-5], "cliOutput"),
    ],
)
def test_gluster_xml_parsers_raise_on_errors_instead_of_returning_an_empty_result(parse, text, message):
    with pytest.raises(ProbeError, match=message):
        parse(text)


def test_gluster_peer_status_without_peers_parses_as_an_empty_pool():
    assert parse_pool(make_cli_xml("<peerStatus/>")) == ()


@pytest.mark.parametrize(("connected", "state", "is_member"), [(1, 3, True), (0, 3, False), (1, 4, False)])
def test_gluster_peer_counts_as_a_member_only_if_connected_and_in_state_peer_in_cluster(connected, state, is_member):
    (peer,) = parse_pool(
        make_cli_xml(f"<peerStatus>{make_peer_xml('b', '10.0.0.2', connected=connected, state=state)}</peerStatus>")
    )
    assert peer.hostnames == ("b", "10.0.0.2")
    assert peer.is_connected_member is is_member


def test_gluster_peer_status_without_a_hostnames_list_uses_the_single_hostname():
    (peer,) = parse_pool(make_cli_xml("<peerStatus><peer><hostname>b</hostname></peer></peerStatus>"))
    assert peer == PoolMember(("b",), False, "")


def test_gluster_volume_info_is_parsed_with_bricks_and_options():
    brick = "<brick uuid='u'>a:/gluster<name>a:/gluster</name></brick>"
    body = (
        "<volInfo><volumes><volume><name>fs_ha</name><statusStr>Created</statusStr><replicaCount>3</replicaCount>"
        f"<bricks>{brick}</bricks><options><option><name>nfs.disable</name><value>on</value></option></options></volume>"
        "<count>1</count></volumes></volInfo>"
    )
    assert parse_volumes(make_cli_xml(body)) == (Volume("fs_ha", "Created", 3, ("a:/gluster",), {"nfs.disable": "on"}),)
    assert parse_volumes(make_cli_xml("<volInfo><volumes><count>0</count></volumes></volInfo>")) == ()


def test_gluster_peer_probe_is_refused_if_the_pool_cannot_be_read():
    verdict = decide_peer_probes("a", NAMES, ALIASES, None)
    assert (verdict.action, verdict.names) == ("refuse", ())
    assert "cannot be read" in verdict.reason


@pytest.mark.parametrize(
    ("members", "names"),
    [
        (make_pool(), ("b", "c")),
        (make_pool("b"), ("c",)),
        (make_pool("10.0.0.2", "c"), ("b",)),
        (make_pool("b.example.org", "10.0.0.3"), ("b", "c")),
    ],
)
def test_nodes_that_the_gluster_pool_does_not_know_by_name_are_probed(members, names):
    verdict = decide_peer_probes("a", NAMES, ALIASES, members)
    assert (verdict.action, verdict.names) == ("probe", names)


@pytest.mark.parametrize("members", [make_pool("b", "c"), make_pool(("10.0.0.2", "b"), "c")])
def test_no_gluster_peer_is_probed_if_the_pool_knows_all_nodes_by_name(members):
    assert decide_peer_probes("a", NAMES, ALIASES, members).action == "nothing"


@pytest.mark.parametrize("members", [make_pool("b", "stranger"), make_pool("b", "c", ("stranger", "10.9.9.9"))])
def test_gluster_pool_with_a_peer_outside_the_inventory_is_refused(members):
    verdict = decide_peer_probes("a", NAMES, ALIASES, members)
    assert verdict.action == "refuse"
    assert "the pool of a has stranger" in verdict.reason
    assert "gluster peer detach" in verdict.reason


def by_node(*states):
    return dict(zip(NAMES, states, strict=True))


def test_gluster_volume_is_created_if_the_brick_directories_are_empty_or_missing():
    states = by_node(make_node_state(brick="absent"), make_node_state(brick="empty"), make_node_state(brick="empty"))
    assert decide_volume_creation("fs_ha", BRICKS, states).action == "create"


def test_gluster_volume_is_created_even_if_a_volume_with_another_name_exists():
    other_volume = Volume("other", "Started", 1, ("a:/x",))
    assert (
        decide_volume_creation(
            "fs_ha", BRICKS, by_node(make_node_state(volumes=(other_volume,)), make_node_state(), make_node_state())
        ).action
        == "create"
    )


@pytest.mark.parametrize("unknown_state", [None, make_node_state(volumes=None)])
@pytest.mark.parametrize("known_state", [make_node_state(), make_node_state(volumes=(make_volume(),), brick="used")])
def test_gluster_volume_is_neither_created_nor_started_while_a_node_does_not_answer(unknown_state, known_state):
    verdict = decide_volume_creation("fs_ha", BRICKS, by_node(known_state, unknown_state, known_state))
    assert verdict.action == "refuse"
    assert "glusterd on b does not answer" in verdict.reason


@pytest.mark.parametrize(("status", "action"), [("Started", "nothing"), ("Stopped", "start"), ("Created", "start")])
def test_existing_gluster_volume_is_started_only_if_it_is_not_running(status, action):
    state = make_node_state(volumes=(make_volume(status, tuple(reversed(BRICKS))),), brick="used")
    assert decide_volume_creation("fs_ha", BRICKS, by_node(state, state, state)).action == action


def test_gluster_volume_known_to_only_one_node_is_not_created_again():
    assert (
        decide_volume_creation(
            "fs_ha", BRICKS, by_node(make_node_state(), make_node_state(), make_node_state(volumes=(make_volume(),)))
        ).action
        == "nothing"
    )


@pytest.mark.parametrize(
    "other_volume", [make_volume(bricks=BRICKS[:2]), make_volume(bricks=("x:/b", *BRICKS[1:])), make_volume(replica=1)]
)
def test_existing_gluster_volume_with_different_bricks_is_refused(other_volume):
    verdict = decide_volume_creation(
        "fs_ha", BRICKS, by_node(make_node_state(volumes=(other_volume,)), make_node_state(), make_node_state())
    )
    assert verdict.action == "refuse"
    assert "exists with other bricks" in verdict.reason


@pytest.mark.parametrize(
    ("brick", "message"), [("foreign", "has files that belong to no volume"), ("used", "may have the last copy")]
)
def test_gluster_volume_creation_is_refused_if_a_brick_directory_has_files(brick, message):
    verdict = decide_volume_creation(
        "fs_ha",
        BRICKS,
        by_node(make_node_state(brick="empty"), make_node_state(brick="empty"), make_node_state(brick=brick)),
    )
    assert verdict.action == "refuse"
    assert "the brick directory on c " in verdict.reason
    assert message in verdict.reason


def test_gluster_options_count_as_different_if_they_are_unset_or_have_another_value():
    desired = {"same": "on", "other": "on", "never": "1"}
    assert find_differing_options(make_volume(same="on", other="off", own="x"), desired) == {
        "other": "on",
        "never": "1",
    }


@pytest.mark.parametrize(
    ("path", "unit"),
    [
        ("/var/www/html/drupal", "var-www-html-drupal.mount"),
        ("/var/www/html/drupal/", "var-www-html-drupal.mount"),
        ("/srv//www/", "srv-www.mount"),
        ("/srv/a-b", r"srv-a\x2db.mount"),
        ("/srv/with space", r"srv-with\x20space.mount"),
        ("/.hidden/.x", r"\x2ehidden-.x.mount"),
        ("/srv/ñ", r"srv-\xc3\xb1.mount"),
        ("/srv/a:b_c.d", "srv-a:b_c.d.mount"),
        ("/srv/a+b@c", r"srv-a\x2bb\x40c.mount"),
        ("/", "-.mount"),
    ],
)
def test_mount_unit_name_matches_systemd_escape(path, unit):
    assert get_mount_unit_name(path) == unit
