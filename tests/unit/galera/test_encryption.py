"""Switching a running Galera cluster to TLS and back: nodes first accept both modes, then only the desired one."""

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
from webha.ground.problem import list_messages
from webha.machine.facts import Files, FileState
from webha.machine.operations import File

from ..stubs import NAMES, execute_operation
from .test_galera import BARE, synced

PROVIDER_OPTIONS = {
    "off": "gcache.size = 256M; socket.checksum = 2",
    "either": "socket.dynamic = yes; socket.ssl = YES",
    "on": "socket.dynamic = no; socket.ssl = YES; socket.ssl_ca = /ca",
}


def build_tls_node(mode, **changes):
    node = synced()
    return replace(node, status=node.status | {"wsrep_provider_options": PROVIDER_OPTIONS[mode]}, **changes)


def by_node(*modes):
    return {
        name: build_tls_node(mode) if isinstance(mode, str) else mode for name, mode in zip(NAMES, modes, strict=True)
    }


@pytest.mark.parametrize("mode", PROVIDER_OPTIONS)
def test_galera_tls_mode_is_read_from_the_provider_options(mode):
    assert build_tls_node(mode).tls_mode == mode
    assert synced().tls_mode is None


@pytest.mark.parametrize(
    ("members", "encrypted", "mode"),
    [
        (by_node(BARE, BARE, BARE), True, "on"),
        (by_node(None, None, None), True, "on"),
        (by_node("off", "off", "off"), True, "either"),
        (by_node("either", "off", "off"), True, "either"),
        (by_node("either", "either", "off"), True, "either"),
        (by_node("either", "either", "either"), True, "on"),
        (by_node("on", "either", "either"), True, "on"),
        (by_node("on", "on", BARE), True, "on"),
        (by_node("on", "on", "on"), False, "either"),
        (by_node("either", "either", "on"), False, "either"),
        (by_node("either", "either", "either"), False, "off"),
        (by_node("off", "either", "either"), False, "off"),
        (by_node("off", "off", "off"), False, "off"),
    ],
)
def test_galera_tls_switch_allows_both_tls_and_plaintext_while_any_node_accepts_only_the_old_mode(
    members, encrypted, mode
):
    assert choose_next_tls_mode(members, encrypted=encrypted) == mode


def test_galera_nodes_can_reach_each_other_at_every_step_of_switching_tls_on_or_off():
    """After each restart with the next configuration, every pair of nodes still has a kind of connection in common."""
    kinds = {"off": {"clear"}, "on": {"tls"}, "either": {"clear", "tls"}}
    for encrypted in (True, False):
        state = ["off"] * 3 if encrypted else ["on"] * 3
        for _ in range(2):
            mode = choose_next_tls_mode(by_node(*state), encrypted=encrypted)
            for index in range(3):
                state[index] = mode
                assert all(kinds[first] & kinds[other] for first in state for other in state), state
        assert state == ["on" if encrypted else "off"] * 3


def test_galera_timeouts_are_relaxed_during_a_tls_switch_and_manual_tls_options_are_rejected():
    fast = {"evs.suspect_timeout": "PT2S", "gcache.size": "256M"}
    assert build_provider_options("off", "/k", "/a", fast) == fast
    assert build_provider_options("on", "/k", "/a", fast)["evs.suspect_timeout"] == "PT2S"
    transitional = build_provider_options("either", "/k", "/a", fast)
    assert (transitional["evs.suspect_timeout"], transitional["socket.dynamic"], transitional["gcache.size"]) == (
        "PT5S",
        "yes",
        "256M",
    )
    with pytest.raises(ValueError, match=r"sets socket.ssl: .*galera_tls"):
        reject_tls_options({"socket.ssl": "no", "socket.ssl_cipher": "AES"})


def test_status_names_nodes_whose_tls_mode_differs_from_the_galera_tls_setting():
    assert list_messages(find_tls_mismatches(by_node("on", "on", "on"), encrypted=True)) == []
    assert list_messages(find_tls_mismatches(by_node(None, BARE, "on"), encrypted=True)) == []
    (message,) = list_messages(find_tls_mismatches(by_node("on", "either", "on"), encrypted=True))
    assert message.startswith("nodoha2: MariaDB talks to the other members with or without TLS, but galera_tls is True")
    assert len(list_messages(find_tls_mismatches(by_node("on", "on", "on"), encrypted=False))) == 3


def apply_configuration(*modes, tls=True):
    files = {"/c": FileState(None, None, None)}
    return execute_operation(
        galera.configuration_file,
        File("/c", "between"),
        File("/c", "wished"),
        NAMES,
        tls=tls,
        peers=by_node(*modes),
        facts={Files: files},
    )


def test_enabling_galera_tls_first_relaxes_timeouts_and_writes_the_transitional_configuration():
    relax_timeouts, write = apply_configuration("off", "off", "off").texts
    assert "wsrep_provider_evs_suspect_timeout=5" in relax_timeouts
    assert "evs.suspect_timeout=PT5S" in relax_timeouts
    assert apply_configuration("off", "off", "off").stdin.strip() == "YmV0d2Vlbg=="  # between
    assert "/c" in write
    (only,) = apply_configuration("either", "off", "off").texts
    assert "wsrep_provider" not in only, "this node's timeouts are already relaxed"


def test_galera_tls_is_enabled_without_a_transition_step_if_no_node_is_limited_to_plaintext():
    for modes in ((BARE, BARE, BARE), ("on", "on", "on"), ("either",) * 3):
        assert apply_configuration(*modes).stdin.strip() == "d2lzaGVk"  # wished


@pytest.mark.parametrize(
    ("mode", "keys", "loaded_keys", "idle"),
    [
        ("on", "new", "old", False),
        ("on", "new", None, False),
        ("on", "same", "same", True),
        ("off", "new", "old", True),
        ("on", None, None, True),
    ],
)
def test_mariadb_reloads_changed_tls_keys_only_if_it_runs_with_tls(mode, keys, loaded_keys, idle):
    outcome = execute_operation(
        galera.reload_tls_keys, facts={Galera: build_tls_node(mode, keys=keys, keys_taken=loaded_keys)}
    )
    assert outcome.idle == idle
    assert idle or "socket_ssl_reload" in outcome.text
    assert execute_operation(galera.reload_tls_keys, facts={Galera: None}).refused
