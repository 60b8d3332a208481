"""How the members come to speak TLS with each other while they run, and back: both kinds first, the wished one alone
then.
"""

from dataclasses import replace

import pytest

from webha.galera import operations as galera
from webha.galera.encryption import (
    build_provider_options,
    choose_next_tls_mode,
    find_tls_mismatches,
    reject_tls_options,
)
from webha.galera.facts import Galera
from webha.machine.facts import Files, FileState
from webha.machine.operations import File

from ..stubs import NAMES, perform
from .test_galera import BARE, synced

SAID = {
    "off": "gcache.size = 256M; socket.checksum = 2",
    "either": "socket.dynamic = yes; socket.ssl = YES",
    "on": "socket.dynamic = no; socket.ssl = YES; socket.ssl_ca = /ca",
}


def speaks(mode, **changes):
    one = synced()
    return replace(one, status=one.status | {"wsrep_provider_options": SAID[mode]}, **changes)


def of(*modes):
    return {name: speaks(mode) if isinstance(mode, str) else mode for name, mode in zip(NAMES, modes, strict=True)}


@pytest.mark.parametrize("mode", SAID)
def test_galera_tls_mode_is_read_from_the_provider_options(mode):
    assert speaks(mode).tls_mode == mode
    assert synced().tls_mode is None


@pytest.mark.parametrize(
    ("members", "wished", "mode"),
    [
        (of(BARE, BARE, BARE), True, "on"),
        (of(None, None, None), True, "on"),
        (of("off", "off", "off"), True, "either"),
        (of("either", "off", "off"), True, "either"),
        (of("either", "either", "off"), True, "either"),
        (of("either", "either", "either"), True, "on"),
        (of("on", "either", "either"), True, "on"),
        (of("on", "on", BARE), True, "on"),
        (of("on", "on", "on"), False, "either"),
        (of("either", "either", "on"), False, "either"),
        (of("either", "either", "either"), False, "off"),
        (of("off", "either", "either"), False, "off"),
        (of("off", "off", "off"), False, "off"),
    ],
)
def test_next_galera_tls_mode_accepts_both_while_a_node_accepts_only_the_old_mode(members, wished, mode):
    assert choose_next_tls_mode(members, encrypted=wished) == mode


def test_galera_nodes_can_reach_each_other_at_every_step_of_switching_tls_on_or_off():
    """From any state of three running members, whoever restarts next with what the configuration then says can speak
    to all others.
    """
    kinds = {"off": {"clear"}, "on": {"tls"}, "either": {"clear", "tls"}}
    for wished in (True, False):
        state = ["off"] * 3 if wished else ["on"] * 3
        for _ in range(2):
            mode = choose_next_tls_mode(of(*state), encrypted=wished)
            for index in range(3):
                state[index] = mode
                assert all(kinds[one] & kinds[other] for one in state for other in state), state
        assert state == ["on" if wished else "off"] * 3


def test_galera_timeouts_are_relaxed_during_a_tls_switch_and_manual_tls_options_are_rejected():
    fast = {"evs.suspect_timeout": "PT2S", "gcache.size": "256M"}
    assert build_provider_options("off", "/k", "/a", fast) == fast
    assert build_provider_options("on", "/k", "/a", fast)["evs.suspect_timeout"] == "PT2S"
    between = build_provider_options("either", "/k", "/a", fast)
    assert (between["evs.suspect_timeout"], between["socket.dynamic"], between["gcache.size"]) == (
        "PT5S",
        "yes",
        "256M",
    )
    with pytest.raises(ValueError, match=r"sets socket.ssl: .*galera_tls"):
        reject_tls_options({"socket.ssl": "no", "socket.ssl_cipher": "AES"})


def test_status_names_nodes_whose_tls_mode_differs_from_the_galera_tls_setting():
    assert find_tls_mismatches(of("on", "on", "on"), encrypted=True) == []
    assert find_tls_mismatches(of(None, BARE, "on"), encrypted=True) == []
    (words,) = find_tls_mismatches(of("on", "either", "on"), encrypted=True)
    assert words.startswith("nodoha2: MariaDB talks to the other members with or without TLS, but galera_tls is True")
    assert len(find_tls_mismatches(of("on", "on", "on"), encrypted=False)) == 3


def configured(*modes, tls=True):
    files = {"/c": FileState(None, None, None)}
    return perform(
        galera.configuration_file,
        File("/c", "between"),
        File("/c", "wished"),
        NAMES,
        tls=tls,
        peers=of(*modes),
        facts={Files: files},
    )


def test_enabling_galera_tls_first_relaxes_timeouts_and_writes_the_transitional_configuration():
    patient, place = configured("off", "off", "off").texts
    assert "wsrep_provider_evs_suspect_timeout=5" in patient
    assert "evs.suspect_timeout=PT5S" in patient
    assert configured("off", "off", "off").stdin.strip() == "YmV0d2Vlbg=="  # between
    assert "/c" in place
    (only,) = configured("either", "off", "off").texts
    assert "wsrep_provider" not in only, "this one is patient already"


def test_final_galera_configuration_is_written_at_once_if_no_node_is_plaintext_only():
    for modes in ((BARE, BARE, BARE), ("on", "on", "on"), ("either",) * 3):
        assert configured(*modes).stdin.strip() == "d2lzaGVk"  # wished


@pytest.mark.parametrize(
    ("mode", "keys", "taken", "idle"),
    [
        ("on", "new", "old", False),
        ("on", "new", None, False),
        ("on", "same", "same", True),
        ("off", "new", "old", True),
        ("on", None, None, True),
    ],
)
def test_mariadb_reloads_changed_tls_keys_only_if_it_runs_with_tls(mode, keys, taken, idle):
    done = perform(galera.reload_tls_keys, facts={Galera: speaks(mode, keys=keys, keys_taken=taken)})
    assert done.idle == idle
    assert idle or "socket_ssl_reload" in done.text
    assert perform(galera.reload_tls_keys, facts={Galera: None}).refused
