"""Decisions on unpacking, activating, rolling back and pruning the site's releases."""

from dataclasses import replace

import pytest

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

from .test_drupal import site as drupal

OLD, NEW = "11.1.9-aaaaaaaa", "11.2.10-bbbbbbbb"
SITE = drupal(tables=70, settings="ours", release="sha256:aaaaaaaa", version="11.1.9")
FLAT = ReleaseState(
    mounted=True, flat=True, running=None, placed=(), dumped=(), before=None, schema=False, unfinished=False, holds=False, told=None  # noqa: E501
)  # fmt: skip
RUNS = replace(FLAT, flat=False, running=NEW, placed=(NEW, OLD), dumped=(OLD,), before=OLD, told=NEW)
DISK = replace(RUNS, running=f"{NEW}-local", told=f"{NEW}-local", here=(f"{NEW}-local",))


def of(one: ReleaseState, **first):
    """Return three nodes with the same state; the first has the virtual IP, and the changes in ``first``."""
    return {"nodoha": replace(one, holds=True, **first), "nodoha2": one, "nodoha3": one}


@pytest.mark.parametrize(
    ("version", "checksum", "name"),
    [("11.2.10", "sha256:bbbbbbbb12", NEW), (None, "md5:0123456789", "site-01234567")],
)
def test_release_name_consists_of_version_checksum_prefix_and_optional_local_suffix(version, checksum, name):
    assert build_release_name(version, checksum) == name
    assert build_release_name(version, checksum, local=True) == f"{name}-local"


@pytest.mark.parametrize(
    ("volume", "site", "action"),
    [
        (FLAT, drupal(code="none"), "unpack"),
        (FLAT, drupal(code="partial"), "unpack"),
        (RUNS, SITE, "nothing"),
        (FLAT, drupal(code="foreign"), "refuse"),
        (None, drupal(code="none"), "refuse"),
        (FLAT, None, "refuse"),
    ],
)
def test_first_release_is_unpacked_only_if_the_volume_has_no_complete_or_unmanaged_code(volume, site, action):
    assert decide_unpack_first_release(volume, site, "another").action == action


@pytest.mark.parametrize(
    ("volume", "site", "action"),
    [
        (FLAT, SITE, "place"),
        (RUNS, SITE, "nothing"),
        (replace(RUNS, placed=(OLD,)), SITE, "place"),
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
def test_update_is_unpacked_only_for_a_fully_installed_managed_site(volume: ReleaseState, site: SiteState, action: str):
    assert decide_unpack_update(volume, site, NEW, "sha256:bbbbbbbb").action == action


def test_update_to_the_release_already_installed_directly_in_the_docroot_does_nothing():
    assert decide_unpack_update(FLAT, SITE, OLD, "sha256:aaaaaaaa").action == "nothing"
    assert decide_activation(of(FLAT), SITE, OLD, "sha256:aaaaaaaa").action == "nothing"


@pytest.mark.parametrize(
    ("volumes", "action", "words"),
    [
        (of(FLAT), "change", "at the top of the volume runs"),
        (of(replace(RUNS, running=OLD, told=OLD)), "change", f"{OLD} runs"),
        (of(RUNS), "nothing", f"{NEW} runs"),
        (of(RUNS, told=OLD), "follow", "nodoha runs another release"),
        (of(RUNS, told=None), "follow", "nodoha runs another release"),
        (of(replace(RUNS, unfinished=True)), "change", "was interrupted"),
        (of(DISK, here=()), "follow", "nodoha runs another release, or does not have this one on its disk"),
        (of(FLAT) | {"nodoha2": None}, "refuse", "cannot read the volume on nodoha2"),
        (dict.fromkeys(("nodoha", "nodoha2"), FLAT), "refuse", "no node has the virtual IP, or several have it"),
        (
            dict.fromkeys(("nodoha", "nodoha2"), replace(FLAT, holds=True)),
            "refuse",
            "no node has the virtual IP, or several have it",
        ),
    ],
)
def test_release_activation_updates_resyncs_or_refuses_depending_on_the_nodes_state(volumes, action, words):
    local = any(one is not None and one.running == DISK.running for one in volumes.values())
    verdict = decide_activation(volumes, SITE, DISK.running if local else NEW, "sha256:bbbbbbbb")
    assert verdict.action == action
    assert words in verdict.reason


@pytest.mark.parametrize(
    ("one", "release", "confirmed", "action", "words"),
    [
        (RUNS, None, False, "change", "was not changed by the update"),
        (RUNS, OLD, False, "change", "was not changed by the update"),
        (RUNS, NEW, False, "nothing", f"{NEW} runs"),
        (RUNS, "1.0.0-cccccccc", True, "refuse", f"no release 1.0.0-cccccccc on the volume: there are {NEW}, {OLD}"),
        (replace(RUNS, schema=True), None, False, "refuse", "repeat with --data confirm="),
        (replace(RUNS, schema=True), None, True, "restore", f"goes back with the release {OLD}"),
        (replace(RUNS, schema=True, dumped=()), None, True, "refuse", "was not saved"),
        (replace(RUNS, before=None), None, True, "refuse", "no release before this one"),
        (replace(RUNS, before=None, returned=True), None, False, "nothing", "after going back to it"),
        (replace(RUNS, before=None), OLD, False, "refuse", "repeat with --data confirm="),
        (replace(RUNS, unfinished=True), None, False, "change", "was interrupted"),
        (FLAT, None, True, "refuse", "there is none"),
    ],
)
def test_site_rollback_needs_a_previous_release_and_confirmation_to_restore_the_database(
    one, release, confirmed, action, words
):
    verdict = decide_rollback(of(one), SITE, release, confirmed)
    assert verdict.action == action
    assert words in verdict.reason


@pytest.mark.parametrize(
    ("keep", "before", "gone"),
    [(2, "d", ("c",)), (1, "d", ("b", "c")), (0, "d", ("a", "b", "c")), (0, None, ("a", "b", "c", "d")), (9, None, ())],
)
def test_pruning_keeps_the_newest_releases_and_the_previously_active_one(keep, before, gone):
    volume = replace(RUNS, placed=(NEW, "a", "b", "c", "d"), before=before)
    assert select_releases_to_prune(volume, keep) == gone
    assert select_releases_to_prune(replace(volume, unfinished=True), keep) == ()
    assert select_releases_to_prune(None, keep) == ()


@pytest.mark.parametrize(
    ("volumes", "words"),
    [
        (of(FLAT), []),
        (of(RUNS), []),
        (of(DISK), []),
        (of(DISK, here=()), ["nodoha: the release 11.2.10-bbbbbbbb-local is not on its disk"]),
        (of(RUNS, told=OLD), [f"nodoha: its Apache serves the release {OLD} instead of {NEW}"]),
        (of(replace(RUNS, unfinished=True)), ["an update of the site was interrupted"]),
        (of(replace(DISK, mounted=False, here=())), []),
        (of(FLAT) | {"nodoha2": None}, ["nodoha2: unknown, which release"]),
    ],
)
def test_status_reports_a_missing_or_outdated_release_on_a_node_and_an_interrupted_update(volumes, words):
    found = find_release_problems(volumes)
    assert len(found) == len(words)
    assert all(one.startswith(word) for one, word in zip(found, words, strict=True)), found


def test_status_shows_the_name_of_the_active_release():
    assert format_active_releases(of(RUNS).values()) == NEW
    assert format_active_releases([FLAT, None]) == ""
