"""The timer profiles: how they are chosen, that they fit together, and that they arrive where they act."""

import runpy

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.cluster.corosync_conf import parse_dotted_keys
from webha.settings.failover import adjust_timers_to_token, resolve_profile
from webha.settings.folder import create_project_folder

from ..prepared import prepare
from ..stubs import NAMES, ROOT

DATA = runpy.run_path(str(ROOT / "group_data/all.py"))
TABLE = DATA["failovers"]
COLUMNS = ("document", "balanced", "fast")
GALERA, GLUSTER = "wsrep_provider_options", "gluster_options"
SMALL = {"slow": {"token": 9, "coefficient": None, "options": {"a": "1", "b": "2"}}, "fast": {"token": 1}}
in_each_profile = pytest.mark.parametrize("name", COLUMNS)


def detected(name):
    return adjust_timers_to_token(TABLE[name], len(NAMES))["detection"]


def test_failover_setting_selects_the_timer_profile_of_that_name():
    assert resolve_profile("slow", SMALL, {}, {}) == SMALL["slow"]
    assert resolve_profile("fast", SMALL, {}, {}) == SMALL["fast"]


@pytest.mark.parametrize("value", [0, 7, False, ""])
def test_explicit_timer_setting_overrides_the_failover_profile(value):
    assert resolve_profile("slow", SMALL, {"token": value, "coefficient": None}, {})["token"] == value


def test_timer_set_to_none_keeps_the_failover_profiles_value():
    assert resolve_profile("slow", SMALL, {"token": None}, {})["token"] == 9


def test_custom_options_are_merged_key_by_key_over_the_failover_profile():
    assert resolve_profile("slow", SMALL, {}, {"options": {"b": "3", "c": "4"}})["options"] == {
        "a": "1",
        "b": "3",
        "c": "4",
    }


def test_overriding_a_timer_does_not_modify_the_failover_profile_table():
    resolve_profile("slow", SMALL, {"token": 7}, {"options": {"b": "3"}})
    assert SMALL["slow"] == {"token": 9, "coefficient": None, "options": {"a": "1", "b": "2"}}


@pytest.mark.parametrize("name", ["faster", "", None, "Document"])
def test_unknown_failover_profile_is_rejected_with_the_list_of_valid_names(name):
    with pytest.raises(ValueError, match="must be one of fast, slow") as refused:
        resolve_profile(name, SMALL, {}, {})
    assert f"failover is {name!r}" in str(refused.value)


@pytest.mark.parametrize(
    ("token", "coefficient", "nodes", "seconds"),
    [
        (3000, None, 3, 8.03),
        (3000, 0, 3, 6.6),
        (3000, None, 2, 6.6),
        (3000, None, 1, 6.6),
        (3000, None, 5, 10.89),
        (1000, 0, 3, 2.2),
        (1000, 0, 5, 2.2),
        (1000, 500, 4, 4.4),
    ],
)
def test_failure_detection_time_is_corosync_token_plus_consensus_timeout(token, coefficient, nodes, seconds):
    column = {**TABLE["document"], "corosync_token": token, "corosync_token_coefficient": coefficient}
    assert adjust_timers_to_token(column, nodes)["detection"] == pytest.approx(seconds)


def test_default_profile_detects_a_dead_node_in_8_seconds_and_the_fast_profile_in_2():
    assert (detected("document"), detected("fast")) == (pytest.approx(8.03), pytest.approx(2.2))


def test_default_failover_profile_has_the_timers_of_the_original_how_to():
    assert DATA["failover"] == "document"
    assert tuple(TABLE) == COLUMNS
    assert TABLE["document"]["corosync_token"] == 3000
    assert TABLE["document"]["vip_monitor_interval"] == "20s"


def test_default_and_fast_failover_profiles_define_the_same_timers():
    assert TABLE["document"].keys() == TABLE["fast"].keys()
    assert TABLE["document"][GLUSTER].keys() == TABLE["fast"][GLUSTER].keys()
    assert TABLE["document"][GALERA].keys() <= TABLE["fast"][GALERA].keys()


def test_no_default_setting_overrides_a_failover_profiles_timers():
    beside = {key: DATA[key] for key in TABLE["fast"] if key in DATA}
    assert beside.keys() >= {"corosync_token", "corosync_token_coefficient", GALERA, GLUSTER}
    for name, column in TABLE.items():
        assert resolve_profile(name, TABLE, beside, {}) | {GALERA: {}, GLUSTER: {}} == column | {
            GALERA: {},
            GLUSTER: {},
        }
        assert not beside[GALERA].keys() & column[GALERA].keys()
        assert not beside[GLUSTER].keys() & column[GLUSTER].keys()


@in_each_profile
def test_isolated_node_releases_the_vip_before_the_others_detect_its_loss(name):
    assert 1 < TABLE[name]["guard_patience"] < detected(name)


@in_each_profile
def test_readiness_timeout_outlasts_failure_detection_and_the_gluster_ping_timeout(name):
    """A lost node makes every volume wait for its ping time-out and every write for Galera's."""
    column = TABLE[name]
    assert column["ready_patience"] > detected(name)
    assert column["ready_patience"] > int(column[GLUSTER]["network.ping-timeout"])
    assert 0 < column["ready_interval"] < column["ready_patience"]


@in_each_profile
def test_gluster_timeouts_are_shorter_than_the_readiness_timeout(name):
    options = TABLE[name][GLUSTER]
    assert set(options) == {"network.ping-timeout", "client.tcp-user-timeout", "server.tcp-user-timeout"}
    assert all(0 < int(value) < TABLE[name]["ready_patience"] for value in options.values())


def test_fast_failover_profile_has_shorter_timers_than_the_default():
    fast, document = TABLE["fast"], TABLE["document"]
    for key in ("corosync_token", "ready_interval", "ready_patience", "guard_patience"):
        assert fast[key] < document[key], key
    for key in document[GLUSTER]:
        assert int(fast[GLUSTER][key]) < int(document[GLUSTER][key]), key
    for key in ("vip_monitor_interval", "apache_monitor_interval"):
        assert int(fast[key].removesuffix("s")) < int(document[key].removesuffix("s")), key


def test_fast_profile_keeps_the_order_of_evs_timeouts_that_galera_requires():
    seconds = {
        key.removeprefix("evs."): float(value.removeprefix("PT").removesuffix("S"))
        for key, value in TABLE["fast"][GALERA].items()
        if key.startswith("evs.")
    }
    assert seconds["inactive_check_period"] <= seconds["keepalive_period"] < seconds["suspect_timeout"]
    assert seconds["suspect_timeout"] < seconds["inactive_timeout"]
    assert seconds["suspect_timeout"] < seconds["install_timeout"]


def rendered(file, template, **overrides):
    mode = {"galera_tls": False} if "galera" in template else {}
    texts = [text for _, name, _, text in prepare(file, **mode, **overrides).rendered if name == template]
    if mode:  # of both that a run without TLS may place
        texts = [text for text in texts if "socket.ssl" not in text]
    assert len(texts) == len(NAMES)
    return texts


@in_each_profile
def test_galera_cnf_has_the_failover_profiles_provider_options(name):
    for text in rendered("tasks/galera.py", "galera/galera.cnf.j2", failover=name):
        (line,) = [line for line in text.splitlines() if line.startswith("wsrep_provider_options = ")]
        options = line.split(" = ", 1)[1].strip('"').split(";")
        assert sorted(options) == sorted(f"{key}={value}" for key, value in TABLE[name][GALERA].items())


def test_custom_galera_provider_options_are_merged_with_the_failover_profile():
    own = {"gcache.size": "1G", "gcs.fc_limit": "64"}
    for text in rendered("tasks/galera.py", "galera/galera.cnf.j2", failover="fast", wsrep_provider_options=own):
        assert "gcache.size=1G" in text
        assert "gcache.size=256M" not in text
        assert "gcs.fc_limit=64" in text
        assert "evs.suspect_timeout=PT2S" in text


@in_each_profile
def test_corosync_conf_has_the_failover_profiles_token_timeout(name):
    for text in rendered("tasks/cluster.py", "cluster/corosync.conf.j2", failover=name):
        values = parse_dotted_keys(text)
        assert values["totem.token"] == str(TABLE[name]["corosync_token"])
        assert values.get("totem.token_coefficient") == (None if name == "document" else "0")


def test_corosync_token_setting_overrides_the_failover_profile_in_corosync_conf():
    for text in rendered("tasks/cluster.py", "cluster/corosync.conf.j2", failover="fast", corosync_token=1500):
        assert parse_dotted_keys(text)["totem.token"] == "1500"


@in_each_profile
def test_vip_guard_and_readiness_daemons_get_the_failover_profiles_timeouts(name):
    column = TABLE[name]
    values = prepare("tasks/vip.py", failover=name).values
    assert len(values) == 3
    for one in values.values():
        assert one["guard"]["patience"] == column["guard_patience"]
        assert one["guard"]["detection"] == detected(name)
        assert one["ready"]["patience"] == column["ready_patience"]
        assert one["ready"]["interval"] == column["ready_interval"]


@pytest.mark.parametrize("task", ["galera", "cluster", "gluster", "vip"])
def test_tasks_refuse_an_unknown_failover_profile(task):
    with pytest.raises(PyinfraError, match="failover is 'faster', but must be one of balanced, document, fast"):
        prepare(f"tasks/{task}.py", failover="faster")


@in_each_profile
def test_built_in_failover_profiles_need_no_timer_adjustment_for_their_own_corosync_token(name):
    assert adjust_timers_to_token(TABLE[name], 3) == {
        "ready_hang_timeout": TABLE[name]["ready_patience"],
        **TABLE[name],
        "detection": detected(name),
    }


def test_vip_guard_and_readiness_timeouts_adapt_to_a_custom_corosync_token():
    short = adjust_timers_to_token(resolve_profile("document", TABLE, {"corosync_token": 1000}, {}), 3)
    assert short["guard_patience"] == pytest.approx(0.75 * 3.63, abs=0.01)
    assert short["ready_patience"] == 20
    long = adjust_timers_to_token(resolve_profile("fast", TABLE, {"corosync_token": 10000}, {}), 3)
    assert long["guard_patience"] == 1.5
    assert long["ready_patience"] == 44
    assert (short["knet_ping_timeout"], long["knet_ping_timeout"]) == (10000, 20000)


@pytest.mark.parametrize(("name", "token"), [("balanced", "2300"), ("mine", "1234")])
def test_custom_failover_profiles_work_alongside_the_built_in_ones(name, token):
    own = {"failover": name, "failovers": {"mine": TABLE["fast"] | {"corosync_token": 1234}}}
    for text in rendered("tasks/cluster.py", "cluster/corosync.conf.j2", **own):
        assert parse_dotted_keys(text)["totem.token"] == token


@pytest.mark.parametrize(
    ("name", "token", "seconds"), [("document", 3000, 20), ("balanced", 2300, 6), ("balanced", 5000, 12.65)]
)
def test_readiness_hang_timeout_outlasts_a_pause_that_corosync_tolerates(name, token, seconds):
    assert adjust_timers_to_token(TABLE[name] | {"corosync_token": token}, 3)["ready_hang_timeout"] == seconds


def test_webha_init_selects_the_balanced_failover_profile(tmp_path):
    create_project_folder(tmp_path)
    assert runpy.run_path(str(tmp_path / "group_data/all.py"))["failover"] == "balanced"
