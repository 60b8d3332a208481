"""The failover profiles: how one is chosen, that its timers are consistent, and that they reach the daemons."""

import runpy

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.cluster.corosync_conf import parse_dotted_keys
from webha.settings.failover import adjust_timers_to_token, resolve_profile
from webha.settings.folder import create_project_folder
from webha.settings.schema import Settings

from ..prepared import prepare
from ..stubs import NAMES, ROOT

DATA = runpy.run_path(str(ROOT / "group_data/all.py"))
PROFILES = DATA["failovers"]
PROFILE_NAMES = ("document", "balanced", "fast")
GALERA, GLUSTER = "wsrep_provider_options", "gluster_options"
SAMPLE_PROFILES = {"slow": {"token": 9, "coefficient": None, "options": {"a": "1", "b": "2"}}, "fast": {"token": 1}}
in_each_profile = pytest.mark.parametrize("name", PROFILE_NAMES)


def get_detection_seconds(name):
    return adjust_timers_to_token(PROFILES[name], len(NAMES))["detection"]


def test_failover_setting_selects_the_timer_profile_of_that_name():
    assert resolve_profile("slow", SAMPLE_PROFILES, {}, {}) == SAMPLE_PROFILES["slow"]
    assert resolve_profile("fast", SAMPLE_PROFILES, {}, {}) == SAMPLE_PROFILES["fast"]


@pytest.mark.parametrize("value", [0, 7, False, ""])
def test_explicit_timer_setting_overrides_the_failover_profile(value):
    assert resolve_profile("slow", SAMPLE_PROFILES, {"token": value, "coefficient": None}, {})["token"] == value


def test_failover_timer_set_to_none_falls_back_to_the_value_of_the_selected_profile():
    assert resolve_profile("slow", SAMPLE_PROFILES, {"token": None}, {})["token"] == 9


def test_custom_options_are_merged_key_by_key_over_the_failover_profile():
    assert resolve_profile("slow", SAMPLE_PROFILES, {}, {"options": {"b": "3", "c": "4"}})["options"] == {
        "a": "1",
        "b": "3",
        "c": "4",
    }


def test_overriding_a_failover_timer_leaves_the_profiles_own_definition_unchanged():
    resolve_profile("slow", SAMPLE_PROFILES, {"token": 7}, {"options": {"b": "3"}})
    assert SAMPLE_PROFILES["slow"] == {"token": 9, "coefficient": None, "options": {"a": "1", "b": "2"}}


@pytest.mark.parametrize("name", ["faster", "", None, "Document"])
def test_unknown_failover_profile_is_rejected_with_the_list_of_valid_names(name):
    with pytest.raises(ValueError, match="must be one of fast, slow") as refused:
        resolve_profile(name, SAMPLE_PROFILES, {}, {})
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
    profile = {**PROFILES["document"], "corosync_token": token, "corosync_token_coefficient": coefficient}
    assert adjust_timers_to_token(profile, nodes)["detection"] == pytest.approx(seconds)


def test_default_profile_detects_a_dead_node_in_8_seconds_and_the_fast_profile_in_2():
    assert (get_detection_seconds("document"), get_detection_seconds("fast")) == (
        pytest.approx(8.03),
        pytest.approx(2.2),
    )


def test_how_to_failover_profile_has_a_3_second_corosync_token_and_a_20_second_vip_monitor():
    assert tuple(PROFILES) == PROFILE_NAMES
    assert PROFILES["document"]["corosync_token"] == 3000
    assert PROFILES["document"]["vip_monitor_interval"] == "20s"


def test_how_to_and_fast_failover_profiles_define_the_same_timers():
    assert PROFILES["document"].keys() == PROFILES["fast"].keys()
    assert PROFILES["document"][GLUSTER].keys() == PROFILES["fast"][GLUSTER].keys()
    assert PROFILES["document"][GALERA].keys() <= PROFILES["fast"][GALERA].keys()


def test_no_default_setting_overrides_a_failover_profiles_timers():
    top_level_defaults = {key: DATA[key] for key in PROFILES["fast"] if key in DATA}
    assert top_level_defaults.keys() >= {"corosync_token", "corosync_token_coefficient", GALERA, GLUSTER}
    for name, profile in PROFILES.items():
        assert resolve_profile(name, PROFILES, top_level_defaults, {}) | {GALERA: {}, GLUSTER: {}} == profile | {
            GALERA: {},
            GLUSTER: {},
        }
        assert not top_level_defaults[GALERA].keys() & profile[GALERA].keys()
        assert not top_level_defaults[GLUSTER].keys() & profile[GLUSTER].keys()


@in_each_profile
def test_isolated_node_releases_the_vip_before_the_others_detect_its_loss(name):
    assert 1 < PROFILES[name]["guard_patience"] < get_detection_seconds(name)


@in_each_profile
def test_node_health_check_timeout_is_longer_than_failure_detection_and_the_gluster_ping_timeout(name):
    """After a node is lost, the volume blocks for its ping timeout, and writes block for Galera's timeout."""
    profile = PROFILES[name]
    assert profile["ready_patience"] > get_detection_seconds(name)
    assert profile["ready_patience"] > int(profile[GLUSTER]["network.ping-timeout"])
    assert 0 < profile["ready_interval"] < profile["ready_patience"]


@in_each_profile
def test_gluster_network_timeouts_are_shorter_than_the_node_health_check_timeout(name):
    options = PROFILES[name][GLUSTER]
    assert set(options) == {"network.ping-timeout", "client.tcp-user-timeout", "server.tcp-user-timeout"}
    assert all(0 < int(value) < PROFILES[name]["ready_patience"] for value in options.values())


def test_fast_failover_profile_has_shorter_timers_than_the_default():
    fast, document = PROFILES["fast"], PROFILES["document"]
    for key in ("corosync_token", "ready_interval", "ready_patience", "guard_patience"):
        assert fast[key] < document[key], key
    for key in document[GLUSTER]:
        assert int(fast[GLUSTER][key]) < int(document[GLUSTER][key]), key
    for key in ("vip_monitor_interval", "apache_monitor_interval"):
        assert int(fast[key].removesuffix("s")) < int(document[key].removesuffix("s")), key


def test_fast_profile_keeps_the_order_of_evs_timeouts_that_galera_requires():
    seconds = {
        key.removeprefix("evs."): float(value.removeprefix("PT").removesuffix("S"))
        for key, value in PROFILES["fast"][GALERA].items()
        if key.startswith("evs.")
    }
    assert seconds["inactive_check_period"] <= seconds["keepalive_period"] < seconds["suspect_timeout"]
    assert seconds["suspect_timeout"] < seconds["inactive_timeout"]
    assert seconds["suspect_timeout"] < seconds["install_timeout"]


def render_on_all_nodes(file, template, **overrides):
    mode = {"galera_tls": False} if "galera" in template else {}
    texts = [text for _, name, _, text in prepare(file, **mode, **overrides).rendered if name == template]
    if mode:  # a run without TLS renders both variants
        texts = [text for text in texts if "socket.ssl" not in text]
    assert len(texts) == len(NAMES)
    return texts


@in_each_profile
def test_galera_cnf_has_the_failover_profiles_provider_options(name):
    for text in render_on_all_nodes("tasks/galera.py", "galera/galera.cnf.j2", failover=name):
        (line,) = [line for line in text.splitlines() if line.startswith("wsrep_provider_options = ")]
        options = line.split(" = ", 1)[1].strip('"').split(";")
        assert sorted(options) == sorted(f"{key}={value}" for key, value in PROFILES[name][GALERA].items())


def test_custom_galera_provider_options_are_merged_with_the_failover_profile():
    overrides = {"gcache.size": "1G", "gcs.fc_limit": "64"}
    for text in render_on_all_nodes(
        "tasks/galera.py", "galera/galera.cnf.j2", failover="fast", wsrep_provider_options=overrides
    ):
        assert "gcache.size=1G" in text
        assert "gcache.size=256M" not in text
        assert "gcs.fc_limit=64" in text
        assert "evs.suspect_timeout=PT2S" in text


@in_each_profile
def test_corosync_conf_has_the_failover_profiles_token_timeout(name):
    for text in render_on_all_nodes("tasks/cluster.py", "cluster/corosync.conf.j2", failover=name):
        values = parse_dotted_keys(text)
        assert values["totem.token"] == str(PROFILES[name]["corosync_token"])
        assert values.get("totem.token_coefficient") == (None if name == "document" else "0")


def test_corosync_token_setting_overrides_the_failover_profile_in_corosync_conf():
    for text in render_on_all_nodes(
        "tasks/cluster.py", "cluster/corosync.conf.j2", failover="fast", corosync_token=1500
    ):
        assert parse_dotted_keys(text)["totem.token"] == "1500"


@in_each_profile
def test_vip_release_and_health_check_daemons_get_their_timeouts_from_the_failover_profile(name):
    profile = PROFILES[name]
    values = prepare("tasks/vip.py", failover=name).values
    assert len(values) == 3
    for node_values in values.values():
        assert node_values["guard"]["patience"] == profile["guard_patience"]
        assert node_values["guard"]["detection"] == get_detection_seconds(name)
        assert node_values["ready"]["patience"] == profile["ready_patience"]
        assert node_values["ready"]["interval"] == profile["ready_interval"]


@pytest.mark.parametrize("task", ["galera", "cluster", "gluster", "vip"])
def test_tasks_refuse_an_unknown_failover_profile(task):
    with pytest.raises(PyinfraError, match="failover is 'faster', but must be one of balanced, document, fast"):
        prepare(f"tasks/{task}.py", failover="faster")


@in_each_profile
def test_timers_of_built_in_failover_profiles_stay_as_defined_unless_the_corosync_token_is_changed(name):
    assert adjust_timers_to_token(PROFILES[name], 3) == {
        "ready_hang_timeout": PROFILES[name]["ready_patience"],
        **PROFILES[name],
        "detection": get_detection_seconds(name),
    }


def test_vip_release_and_health_check_timeouts_are_adjusted_to_a_custom_corosync_token_timeout():
    short = adjust_timers_to_token(resolve_profile("document", PROFILES, {"corosync_token": 1000}, {}), 3)
    assert short["guard_patience"] == pytest.approx(0.75 * 3.63, abs=0.01)
    assert short["ready_patience"] == 20
    long = adjust_timers_to_token(resolve_profile("fast", PROFILES, {"corosync_token": 10000}, {}), 3)
    assert long["guard_patience"] == 1.5
    assert long["ready_patience"] == 44
    assert (short["knet_ping_timeout"], long["knet_ping_timeout"]) == (10000, 20000)


@pytest.mark.parametrize(("name", "token"), [("balanced", "2300"), ("mine", "1234")])
def test_custom_failover_profiles_work_alongside_the_built_in_ones(name, token):
    overrides = {"failover": name, "failovers": {"mine": PROFILES["fast"] | {"corosync_token": 1234}}}
    for text in render_on_all_nodes("tasks/cluster.py", "cluster/corosync.conf.j2", **overrides):
        assert parse_dotted_keys(text)["totem.token"] == token


@pytest.mark.parametrize(
    ("name", "token", "seconds"), [("document", 3000, 20), ("balanced", 2300, 6), ("balanced", 5000, 12.65)]
)
def test_timeout_for_a_hanging_health_check_is_longer_than_a_node_pause_that_corosync_allows(name, token, seconds):
    assert adjust_timers_to_token(PROFILES[name] | {"corosync_token": token}, 3)["ready_hang_timeout"] == seconds


def test_folder_from_webha_init_has_the_balanced_failover_profile(tmp_path):
    create_project_folder(tmp_path)
    assert Settings(runpy.run_path(str(tmp_path / "group_data/all.py"))).failover == "balanced"
