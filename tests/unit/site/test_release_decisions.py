"""Decisions on unpacking, activating, rolling back and pruning the site's releases."""

from dataclasses import replace

import pytest

from webha.ground.problem import list_messages
from webha.site.release_decisions import (
    build_release_name,
    decide_activation,
    decide_rollback,
    decide_unpack_first_release,
    decide_unpack_update,
    find_release_problems,
    format_active_releases,
    select_releases_to_prune,
)
from webha.site.state import ReleaseState, SiteState

from .test_drupal import build_site_state as drupal

OLD, NEW = "11.1.9-aaaaaaaa", "11.2.10-bbbbbbbb"
SITE = drupal(tables=70, settings="ours", release="sha256:aaaaaaaa", version="11.1.9")
FLAT = ReleaseState(
    mounted=True, flat=True, running=None, placed=(), dumped=(), before=None, schema=False, unfinished=False, holds=False, told=None  # noqa: E501
)  # fmt: skip
ACTIVE = replace(FLAT, flat=False, running=NEW, placed=(NEW, OLD), dumped=(OLD,), before=OLD, told=NEW)
ACTIVE_LOCAL = replace(ACTIVE, running=f"{NEW}-local", told=f"{NEW}-local", here=(f"{NEW}-local",))


def build_node_states(state: ReleaseState, **first):
    """Return three nodes with the same state; the first has the virtual IP, and the changes in ``first``."""
    return {"nodoha": replace(state, holds=True, **first), "nodoha2": state, "nodoha3": state}


@pytest.mark.parametrize(
    ("version", "checksum", "name"),
    [("11.2.10", "sha256:bbbbbbbb12", NEW), (None, "md5:0123456789", "site-01234567")],
)
def test_site_release_is_named_by_version_and_checksum(version, checksum, name):
    assert build_release_name(version, checksum) == name


@pytest.mark.parametrize(
    ("volume", "site", "action"),
    [
        (FLAT, drupal(code="none"), "unpack"),
        (FLAT, drupal(code="partial"), "unpack"),
        (ACTIVE, SITE, "nothing"),
        (FLAT, drupal(code="foreign"), "refuse"),
        (None, drupal(code="none"), "refuse"),
        (FLAT, None, "refuse"),
    ],
)
def test_initial_site_code_is_unpacked_only_if_the_volume_has_no_code_or_a_half_unpacked_copy(volume, site, action):
    assert decide_unpack_first_release(volume, site, "another").action == action


@pytest.mark.parametrize(
    ("volume", "site", "action"),
    [
        (FLAT, SITE, "place"),
        (ACTIVE, SITE, "nothing"),
        (replace(ACTIVE, placed=(OLD,)), SITE, "place"),
        (None, SITE, "refuse"),
        (FLAT, None, "refuse"),
        (replace(FLAT, mounted=False), SITE, "refuse"),
        (FLAT, replace(SITE, release=None), "refuse"),
        (FLAT, replace(SITE, tables=0), "refuse"),
        (FLAT, replace(SITE, installing=True), "refuse"),
        (FLAT, replace(SITE, code="partial"), "refuse"),
        (FLAT, replace(SITE, importing=True), "refuse"),
        (FLAT, replace(SITE, settings="foreign"), "refuse"),
        (FLAT, replace(SITE, settings="foreign", included=True), "place"),
    ],
)
def test_site_update_is_unpacked_only_if_the_deploy_has_fully_installed_the_site(
    volume: ReleaseState, site: SiteState, action: str
):
    assert decide_unpack_update(volume, site, NEW).action == action


@pytest.mark.parametrize(
    ("volumes", "action", "message"),
    [
        (build_node_states(FLAT), "change", "at the top of the volume runs"),
        (build_node_states(replace(ACTIVE, running=OLD, told=OLD)), "change", f"{OLD} runs"),
        (build_node_states(ACTIVE), "nothing", f"{NEW} runs"),
        (build_node_states(ACTIVE, told=OLD), "follow", "nodoha runs another release"),
        (build_node_states(ACTIVE, told=None), "follow", "nodoha runs another release"),
        (build_node_states(replace(ACTIVE, unfinished=True)), "change", "was interrupted"),
        (
            build_node_states(ACTIVE_LOCAL, here=()),
            "follow",
            "nodoha runs another release, or does not have this one on its disk",
        ),
        (build_node_states(FLAT) | {"nodoha2": None}, "refuse", "cannot read the volume on nodoha2"),
        (dict.fromkeys(("nodoha", "nodoha2"), FLAT), "refuse", "no node has the virtual IP, or several have it"),
        (
            dict.fromkeys(("nodoha", "nodoha2"), replace(FLAT, holds=True)),
            "refuse",
            "no node has the virtual IP, or several have it",
        ),
    ],
)
def test_switching_to_a_site_release_is_done_skipped_or_refused_based_on_what_each_node_serves(
    volumes, action, message
):
    local = any(state is not None and state.running == ACTIVE_LOCAL.running for state in volumes.values())
    verdict = decide_activation(volumes, SITE, ACTIVE_LOCAL.running if local else NEW)
    assert verdict.action == action
    assert message in verdict.reason


@pytest.mark.parametrize(
    ("state", "release", "confirmed", "action", "message"),
    [
        (ACTIVE, None, False, "change", "was not changed by the update"),
        (ACTIVE, OLD, False, "change", "was not changed by the update"),
        (ACTIVE, NEW, False, "nothing", f"{NEW} runs"),
        (ACTIVE, "1.0.0-cccccccc", True, "refuse", f"1.0.0-cccccccc of the site on the volume: there are {NEW}, {OLD}"),
        (replace(ACTIVE, schema=True), None, False, "refuse", "repeat with --data confirm="),
        (replace(ACTIVE, schema=True), None, True, "restore", f"goes back with the release {OLD}"),
        (replace(ACTIVE, schema=True, dumped=()), None, True, "refuse", "was not saved"),
        (replace(ACTIVE, before=None, dumped=(), same_program=(NEW, OLD)), OLD, False, "change", "only static files"),
        (replace(ACTIVE, before=None, dumped=()), OLD, True, "refuse", "one release at a time"),
        (replace(ACTIVE, before=None), None, True, "refuse", "no release before this one"),
        (replace(ACTIVE, before=None, returned=True), None, False, "nothing", "after going back to it"),
        (replace(ACTIVE, before=None), OLD, False, "refuse", "repeat with --data confirm="),
        (replace(ACTIVE, unfinished=True), None, False, "change", "was interrupted"),
        (FLAT, None, True, "refuse", "there is none"),
    ],
)
def test_site_rollback_needs_a_previous_release_and_confirmation_to_restore_the_database(
    state, release, confirmed, action, message
):
    verdict = decide_rollback(build_node_states(state), SITE, release, confirmed)
    assert verdict.action == action
    assert message in verdict.reason


@pytest.mark.parametrize(
    ("keep", "before", "pruned"),
    [(2, "d", ("c",)), (1, "d", ("b", "c")), (0, "d", ("a", "b", "c")), (0, None, ("a", "b", "c", "d")), (9, None, ())],
)
def test_cleanup_of_old_site_releases_keeps_the_newest_ones_and_the_previously_active_one(keep, before, pruned):
    volume = replace(ACTIVE, placed=(NEW, "a", "b", "c", "d"), before=before)
    assert select_releases_to_prune(volume, keep) == pruned
    assert select_releases_to_prune(replace(volume, unfinished=True), keep) == ()
    assert select_releases_to_prune(None, keep) == ()


@pytest.mark.parametrize(
    ("volumes", "prefixes"),
    [
        (build_node_states(FLAT), []),
        (build_node_states(ACTIVE), []),
        (build_node_states(ACTIVE_LOCAL), []),
        (build_node_states(ACTIVE_LOCAL, here=()), ["nodoha: the release 11.2.10-bbbbbbbb-local is not on its disk"]),
        (build_node_states(ACTIVE, told=OLD), [f"nodoha: its Apache serves the release {OLD} instead of {NEW}"]),
        (build_node_states(replace(ACTIVE, unfinished=True)), ["an update of the site was interrupted"]),
        (build_node_states(replace(ACTIVE_LOCAL, mounted=False, here=())), []),
        (build_node_states(FLAT) | {"nodoha2": None}, ["nodoha2: unknown, which release"]),
    ],
)
def test_status_reports_missing_or_outdated_site_code_on_a_node_and_an_interrupted_site_update(volumes, prefixes):
    problems = list_messages(find_release_problems(volumes))
    assert len(problems) == len(prefixes)
    assert all(problem.startswith(prefix) for problem, prefix in zip(problems, prefixes, strict=True)), problems


def test_status_shows_the_name_of_the_active_site_release():
    assert format_active_releases(build_node_states(ACTIVE).values()) == NEW
    assert format_active_releases([FLAT, None]) == ""


def test_rollback_that_was_interrupted_while_the_database_was_empty_can_be_repeated():
    volumes = build_node_states(replace(ACTIVE, unfinished=True))
    assert decide_rollback(volumes, replace(SITE, tables=0), None, confirmed=False).action == "change"


def test_repeated_rollback_switches_a_node_that_still_serves_the_other_release():
    states = build_node_states(replace(ACTIVE, before=None, returned=True), told=OLD)
    verdict = decide_rollback(states, SITE, None, confirmed=False)
    assert verdict.action == "follow"
    assert verdict.reason.startswith("nodoha runs another release")


def test_undone_release_does_not_displace_a_working_one_from_site_keep():
    volume = replace(ACTIVE, running="6", before="4", placed=("6", "5", "4", "3", "2", "1"), undone=("5", "3"))
    assert select_releases_to_prune(volume, 2) == ("3", "1")
