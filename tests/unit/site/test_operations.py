"""Operations on the site's releases: which node gets each request, and how the result is reported."""

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.unit.site.source.test_archive import write_release
from webha.patch.operations import store_updates
from webha.run import context, remote, summary
from webha.run.distribution import Distribution
from webha.settings.schema import Settings
from webha.site import operations as site
from webha.site.decisions import decide_unpack
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.source.archive import Release, compute_file_checksum
from webha.site.source.requested import RequestedRelease, resolve_release
from webha_node.site.model import Site

from ..stubs import NAMES, execute, execute_operation, get_stdin
from .test_drupal import build_site_state as drupal
from .test_release_decisions import ACTIVE, FLAT, NEW, OLD, SITE, build_node_states

LOCATION = Site("/srv/www", "10.0.0.250", "drupal", "drupal")
DEBIAN_12 = {Distribution: SimpleNamespace(name="debian", release=12)}
REQUESTED = RequestedRelease(Release("/srv/new.tar", None), NEW)


@pytest.fixture(autouse=True)
def _use_default_settings(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(context, "get_settings", lambda: Settings({}))


def unpack_release(volume, release: RequestedRelease):
    facts = {SiteReleases: volume, SiteInstallation: SITE} | DEBIAN_12
    return execute_operation(site.unpack_release, release, LOCATION, facts=facts)


def test_site_archive_is_not_uploaded_or_unpacked_again_if_it_is_already_unpacked(tmp_path: Path):
    path = write_release(tmp_path / "drupal-11.2.10.tar.gz")
    release = resolve_release(Release(str(path), None))
    assert release.name == f"site-{compute_file_checksum(path).partition(':')[2][:8]}-local"
    outcome = unpack_release(FLAT, release)
    request = json.loads(get_stdin(outcome.commands[-1]))
    assert (request["do"], request["release"], request["what"]["checksum"]) == (
        "place",
        release.name,
        compute_file_checksum(path),
    )
    assert get_stdin(outcome.commands[-2])
    assert unpack_release(replace(FLAT, placed=(release.name,)), release).idle
    assert unpack_release(None, release).refused


def test_site_archive_with_a_wrong_checksum_is_not_uploaded_to_any_node(tmp_path: Path):
    path = write_release(tmp_path / "d.tar.gz")
    outcome = unpack_release(FLAT, RequestedRelease(Release(str(path), "sha256:" + "0" * 64), NEW))
    assert "has the checksum" in outcome.texts[-1]
    assert len(outcome.commands) == 2


@pytest.mark.parametrize(
    ("url", "checksum", "name"),
    [
        ("https://ftp.drupal.org/files/projects/drupal-11.4.7.tar.gz", "md5:0123456789", "11.4.7-01234567"),
        ("https://d.org/project.tar.gz", "sha256:89abcdef01", "site-89abcdef"),
    ],
)
def test_site_release_is_named_from_its_url_and_checksum_without_downloading_it(url, checksum, name):
    assert resolve_release(Release(url, checksum)).name == f"{name}-local"


SITES = {SiteInstallation: SITE}


class FakeCluster:
    """Three fake nodes that record requests and return ``reply`` as the result of an update."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, reply: dict[str, str]) -> None:
        self.requests: list[tuple[str, dict[str, object]]] = []
        self.reply = reply
        monkeypatch.setattr(remote, "inventory", SimpleNamespace(get_host=lambda name: name))
        monkeypatch.setattr(remote, "get_operation_privileges", dict)
        monkeypatch.setattr(remote, "run_or_raise", self.answer)
        monkeypatch.setattr(site, "add_final_note", lambda _: None)

    def answer(self, name, command, _seconds, _options):
        request = json.loads(get_stdin(command))
        self.requests.append((name, request))
        return "" if request["do"] in ("follow", "spread", "begin") else f"3 updates\n{json.dumps(self.reply)}"


def run_operation(operation, volumes, *arguments, **kwargs):
    """Run an operation as pyinfra does: each function command is called before the next command is generated."""
    outcome = []
    peers = dict(zip(NAMES, volumes.values(), strict=True))
    facts = {SiteReleases: next(iter(volumes.values()))} | SITES

    class Called(list):
        def __init__(self, commands):
            for command in commands:
                outcome.append(command)
                if hasattr(command, "function"):
                    command.function()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tests.unit.stubs.list", Called, raising=False)
        execute_operation(operation, *arguments, facts=facts, peers=peers, **kwargs)
    return outcome


def test_site_update_runs_on_the_active_node_and_then_all_nodes_switch_to_the_new_code(monkeypatch: pytest.MonkeyPatch):
    cluster = FakeCluster(monkeypatch, {"running": NEW, "before": OLD, "why": ""})
    (command,) = run_operation(site.activate_release, build_node_states(FLAT), REQUESTED, NAMES, LOCATION)
    assert hasattr(command, "function")
    assert cluster.requests[0] == ("nodoha", {"do": "update", "release": NEW, "before": "11.1.9-aaaaaaaa"})
    assert sorted(cluster.requests[1:]) == [(name, {"do": "follow"}) for name in NAMES]


def test_failed_site_update_puts_all_nodes_on_the_old_code_and_then_fails_the_run(monkeypatch: pytest.MonkeyPatch):
    cluster = FakeCluster(monkeypatch, {"running": OLD, "before": NEW, "why": "update 3 failed"})
    _, refusal = run_operation(site.activate_release, build_node_states(FLAT), REQUESTED, NAMES, LOCATION)
    assert f"the site is unchanged and runs the release {OLD}: update 3 failed" in refusal.get_raw_value()
    assert len(cluster.requests) == 1 + len(NAMES)


def test_nodes_switch_to_the_current_site_release_only_if_some_node_serves_a_different_release(
    monkeypatch: pytest.MonkeyPatch,
):
    cluster = FakeCluster(monkeypatch, {})
    run_operation(site.activate_release, build_node_states(ACTIVE, told=OLD), REQUESTED, NAMES, LOCATION)
    assert sorted(cluster.requests) == [(name, {"do": "follow"}) for name in NAMES]
    cluster.requests.clear()
    assert run_operation(site.activate_release, build_node_states(ACTIVE), REQUESTED, NAMES, LOCATION) == []
    assert cluster.requests == []


@pytest.mark.parametrize(
    ("volume", "confirmed", "expected"),
    [
        (ACTIVE, False, {"do": "rollback", "release": OLD, "restore": False}),
        (replace(ACTIVE, schema=True), True, {"do": "rollback", "release": OLD, "restore": True}),
        (replace(ACTIVE, unfinished=True), False, {"do": "return"}),
    ],
)
def test_site_rollback_runs_on_the_active_node(monkeypatch: pytest.MonkeyPatch, volume, confirmed, expected):
    cluster = FakeCluster(monkeypatch, {"running": OLD, "before": NEW, "why": ""})
    run_operation(site.rollback, build_node_states(volume), None, NAMES, LOCATION, confirmed=confirmed)
    assert cluster.requests[0] == ("nodoha", expected)


def test_old_site_releases_beyond_the_number_to_keep_are_deleted(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(remote, "get_operation_privileges", dict)
    volume = replace(ACTIVE, placed=(NEW, OLD, "a", "b"))
    peers = dict.fromkeys(NAMES, volume)
    outcome = execute_operation(site.prune_releases, 2, NAMES, LOCATION, peers=peers)
    assert json.loads(outcome.stdin) == {"do": "remove", "releases": ["b"]}
    assert execute_operation(site.prune_releases, 3, NAMES, LOCATION, peers=peers).idle
    assert execute_operation(site.prune_releases, 2, NAMES, LOCATION, peers=peers | {NAMES[0]: None}).idle


def test_old_site_release_stored_on_local_disks_is_deleted_on_every_node(monkeypatch: pytest.MonkeyPatch):
    cluster = FakeCluster(monkeypatch, {})
    volume = replace(ACTIVE, placed=(NEW, OLD, "a", "b-local"), here=("b-local",))
    commands = run_operation(site.prune_releases, build_node_states(volume), 2, NAMES, LOCATION)
    assert json.loads(get_stdin(commands[0])) == {"do": "remove", "releases": ["b-local"]}
    assert cluster.requests == [(name, {"do": "remove-local", "releases": ["b-local"]}) for name in NAMES[1:]]


def test_site_release_for_local_disks_is_unpacked_on_all_nodes_before_the_update_starts(
    monkeypatch: pytest.MonkeyPatch,
):
    cluster = FakeCluster(monkeypatch, {"running": f"{NEW}-local", "before": OLD, "why": ""})
    local = RequestedRelease(REQUESTED.release, f"{NEW}-local")
    run_operation(site.activate_release, build_node_states(ACTIVE), local, NAMES, LOCATION)
    assert sorted(cluster.requests[:3]) == [(name, {"do": "spread", "release": f"{NEW}-local"}) for name in NAMES]
    assert cluster.requests[3][1]["do"] == "update"


def test_first_site_release_for_local_disks_is_unpacked_on_all_nodes_before_it_goes_live(
    monkeypatch: pytest.MonkeyPatch,
):
    cluster = FakeCluster(monkeypatch, {})
    local = RequestedRelease(REQUESTED.release, f"{NEW}-local")
    monkeypatch.setitem(SITES, SiteInstallation, drupal(code="none"))
    run_operation(site.activate_first_release, build_node_states(FLAT), local, NAMES, LOCATION)
    assert sorted(cluster.requests[:3]) == [(name, {"do": "spread", "release": f"{NEW}-local"}) for name in NAMES]
    assert cluster.requests[3] == ("nodoha", {"do": "begin", "release": f"{NEW}-local"})
    assert sorted(cluster.requests[4:]) == [(name, {"do": "follow"}) for name in NAMES]
    monkeypatch.setitem(SITES, SiteInstallation, SITE)
    assert run_operation(site.activate_first_release, build_node_states(ACTIVE), local, NAMES, LOCATION) == []
    assert run_operation(site.activate_first_release, build_node_states(FLAT), None, NAMES, LOCATION) == []


def test_first_site_release_can_go_live_on_one_node_and_the_others_switch_to_it_in_a_later_step(
    monkeypatch: pytest.MonkeyPatch,
):
    cluster = FakeCluster(monkeypatch, {})
    requested = RequestedRelease(REQUESTED.release, f"{NEW}-local")
    monkeypatch.setitem(SITES, SiteInstallation, drupal(code="none"))
    run_operation(site.activate_first_release, build_node_states(FLAT), requested, NAMES, LOCATION, wait=False)
    actions = [(name, request["do"]) for name, request in cluster.requests]
    unpacked = [("nodoha", "spread"), ("nodoha", "begin"), ("nodoha2", "spread"), ("nodoha3", "spread")]
    assert actions == unpacked
    cluster.requests.clear()
    run_operation(site.sync_release, build_node_states(ACTIVE), requested, NAMES)
    assert sorted(cluster.requests) == [(name, {"do": "follow"}) for name in NAMES]
    assert run_operation(site.sync_release, build_node_states(ACTIVE), None, NAMES) == []


def activate_first_release(state, requested=REQUESTED, **kwargs):
    return execute_operation(
        site.activate_first_release,
        requested,
        NAMES,
        LOCATION,
        facts={SiteInstallation: state},
        peers=dict.fromkeys(NAMES, FLAT),
        **kwargs,
    )


def test_deleted_site_version_file_is_recreated_only_if_the_deploy_installed_the_site(tmp_path: Path):
    lost = drupal(release=None, unmarked=True, settings="ours", made=True)
    assert decide_unpack(lost, "sha256:1").action == "mark"
    for state in (replace(lost, made=False), replace(lost, settings="foreign"), replace(lost, unmarked=False)):
        assert decide_unpack(state, "sha256:1").action == "nothing"
    outcome = execute_operation(
        site.activate_first_release, None, NAMES, replace(LOCATION, root=str(tmp_path)), facts={SiteInstallation: lost}
    )
    assert execute(*outcome.commands).returncode == 0
    assert '"checksum": "unknown"' in (tmp_path / ".webha-release").read_text()


def test_deploy_does_not_replace_installed_site_code_but_suggests_the_update_task(monkeypatch: pytest.MonkeyPatch):
    notes: list[str] = []
    monkeypatch.setattr(site, "add_final_note", notes.append)
    assert activate_first_release(drupal(release="sha256:old"), None, named=Release("/srv/new.tar", "sha256:new")).idle
    assert activate_first_release(drupal(version="11.1.9"), None, version="11.2.10").idle
    assert all("to update, run tasks/site.py" in note for note in notes)
    assert len(notes) == 2


def test_site_code_that_disappears_during_a_deploy_gives_an_error_that_asks_for_a_rerun():
    assert "run this again" in activate_first_release(drupal(code="none"), None).refused


def test_site_update_reports_the_nodes_that_it_reached(monkeypatch: pytest.MonkeyPatch):
    FakeCluster(monkeypatch, {"running": NEW, "before": OLD, "why": ""})
    notes = []
    monkeypatch.setattr(site, "add_final_note", notes.append)
    run_operation(site.activate_release, build_node_states(FLAT), REQUESTED, NAMES, LOCATION)
    assert notes == [f"the release {NEW} runs on nodoha, nodoha2, nodoha3; before: {OLD}"]


def test_resumed_patch_names_the_rollback_that_undoes_it(monkeypatch: pytest.MonkeyPatch):
    notes = []
    monkeypatch.setattr(summary, "add_closing_note", notes.append)
    plan = Mock(base=NEW, release=REQUESTED, source=Mock(data=Settings({}), store=lambda _: "stored"))
    execute_operation(store_updates, plan, facts={SiteReleases: ACTIVE}).commands[0].function()
    (note,) = notes
    assert note.startswith("To undo the update: ")
    assert OLD in note
