"""Operations on the site's releases: which node gets each request, and how the result is reported."""

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.unit.site.source.test_archive import release as archive
from webha import compat_operations
from webha.machine.facts import Files
from webha.run import remote
from webha.site import operations as site
from webha.site.decisions import decide_unpack
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.source.archive import Release, compute_file_checksum
from webha.site.source.requested import RequestedRelease, resolve_release
from webha_node.site.model import Site

from ..stubs import NAMES, execute, given, perform
from .test_drupal import site as drupal
from .test_release_decisions import FLAT, NEW, OLD, RUNS, SITE, of

WHERE = Site("/srv/www", "10.0.0.250", "drupal", "drupal")
WANTED = RequestedRelease(Release("/srv/new.tar", None), NEW, "sha256:bbbbbbbb")


def placed(volume, one: RequestedRelease):
    return perform(site.unpack_release, one, WHERE, facts={SiteReleases: volume, SiteInstallation: SITE})


def test_release_archive_is_uploaded_and_unpacked_only_once(tmp_path: Path):
    path = archive(tmp_path / "drupal-11.2.10.tar.gz")
    one = resolve_release(Release(str(path), None), local=False)
    assert one.name == f"site-{compute_file_checksum(path).partition(':')[2][:8]}"
    done = placed(FLAT, one)
    said = json.loads(given(done.commands[-1]))
    assert (said["do"], said["release"], said["what"]["checksum"]) == ("place", one.name, compute_file_checksum(path))
    assert given(done.commands[-2])
    assert placed(replace(FLAT, placed=(one.name,)), one).idle
    assert placed(None, one).refused


def test_release_archive_with_a_wrong_checksum_is_not_uploaded_to_any_node(tmp_path: Path):
    path = archive(tmp_path / "d.tar.gz")
    done = placed(FLAT, RequestedRelease(Release(str(path), "sha256:" + "0" * 64), NEW, None))
    assert "has the checksum" in done.texts[-1]
    assert len(done.commands) == 2


@pytest.mark.parametrize(
    ("url", "checksum", "name"),
    [
        ("https://ftp.drupal.org/files/projects/drupal-11.4.7.tar.gz", "md5:0123456789", "11.4.7-01234567"),
        ("https://d.org/project.tar.gz", "sha256:89abcdef01", "site-89abcdef"),
    ],
)
def test_release_name_is_derived_from_the_url_and_checksum_without_a_download(url, checksum, name):
    assert resolve_release(Release(url, checksum), local=False).name == name
    assert resolve_release(Release(url, checksum), local=True).name == f"{name}-local"


SITES = {SiteInstallation: SITE}


class Cluster:
    """Three fake nodes that record requests and return ``reply`` as the result of an update."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, told: dict[str, str]) -> None:
        self.asked: list[tuple[str, dict[str, object]]] = []
        self.told = told
        monkeypatch.setattr(remote, "inventory", SimpleNamespace(get_host=lambda name: name))
        monkeypatch.setattr(remote, "get_operation_privileges", dict)
        monkeypatch.setattr(remote, "run_or_raise", self.answer)
        monkeypatch.setattr(site, "add_final_note", lambda _: None)

    def answer(self, name, command, _seconds, _more):
        what = json.loads(given(command))
        self.asked.append((name, what))
        return "" if what["do"] in ("follow", "spread", "begin") else f"3 updates\n{json.dumps(self.told)}"


def run(operation, volumes, *arguments, **named):
    """Run an operation as pyinfra does: each function command is called before the next command is generated."""
    outcome = []
    peers = dict(zip(NAMES, volumes.values(), strict=True))
    facts = {SiteReleases: next(iter(volumes.values()))} | SITES

    class Called(list):
        def __init__(self, commands):
            for one in commands:
                outcome.append(one)
                if hasattr(one, "function"):
                    one.function()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tests.unit.stubs.list", Called, raising=False)
        perform(operation, *arguments, facts=facts, peers=peers, **named)
    return outcome


def test_site_update_runs_on_the_active_node_and_then_all_nodes_switch_release(monkeypatch: pytest.MonkeyPatch):
    cluster = Cluster(monkeypatch, {"running": NEW, "before": OLD, "why": ""})
    (command,) = run(site.activate_release, of(FLAT), WANTED, NAMES, WHERE)
    assert hasattr(command, "function")
    assert cluster.asked[0] == ("nodoha", {"do": "update", "release": NEW, "before": "11.1.9-aaaaaaaa"})
    assert sorted(cluster.asked[1:]) == [(name, {"do": "follow"}) for name in NAMES]


def test_rolled_back_site_update_fails_the_run_after_all_nodes_are_synced(monkeypatch: pytest.MonkeyPatch):
    cluster = Cluster(monkeypatch, {"running": OLD, "before": NEW, "why": "update 3 failed"})
    _, refusal = run(site.activate_release, of(FLAT), WANTED, NAMES, WHERE)
    assert f"the site is unchanged and runs the release {OLD}: update 3 failed" in refusal.get_raw_value()
    assert len(cluster.asked) == 1 + len(NAMES)


def test_nodes_are_resynced_to_the_active_release_only_if_one_serves_another_release(monkeypatch: pytest.MonkeyPatch):
    cluster = Cluster(monkeypatch, {})
    run(site.activate_release, of(RUNS, told=OLD), WANTED, NAMES, WHERE)
    assert sorted(cluster.asked) == [(name, {"do": "follow"}) for name in NAMES]
    cluster.asked.clear()
    assert run(site.activate_release, of(RUNS), WANTED, NAMES, WHERE) == []
    assert cluster.asked == []


@pytest.mark.parametrize(
    ("volume", "confirmed", "asked"),
    [
        (RUNS, False, {"do": "rollback", "release": OLD, "restore": False}),
        (replace(RUNS, schema=True), True, {"do": "rollback", "release": OLD, "restore": True}),
        (replace(RUNS, unfinished=True), False, {"do": "return"}),
    ],
)
def test_site_rollback_is_sent_to_the_active_node(monkeypatch: pytest.MonkeyPatch, volume, confirmed, asked):
    cluster = Cluster(monkeypatch, {"running": OLD, "before": NEW, "why": ""})
    run(site.rollback, of(volume), None, NAMES, WHERE, confirmed=confirmed)
    assert cluster.asked[0] == ("nodoha", asked)


def test_releases_beyond_the_retention_count_are_pruned(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(remote, "get_operation_privileges", dict)
    volume = replace(RUNS, placed=(NEW, OLD, "a", "b"))
    peers = dict.fromkeys(NAMES, volume)
    done = perform(site.prune_releases, 2, NAMES, WHERE, peers=peers)
    assert json.loads(done.stdin) == {"do": "remove", "releases": ["b"]}
    assert perform(site.prune_releases, 3, NAMES, WHERE, peers=peers).idle
    assert perform(site.prune_releases, 2, NAMES, WHERE, peers=peers | {NAMES[0]: None}).idle


def test_pruning_a_local_release_removes_it_on_every_node(monkeypatch: pytest.MonkeyPatch):
    cluster = Cluster(monkeypatch, {})
    volume = replace(RUNS, placed=(NEW, OLD, "a", "b-local"), here=("b-local",))
    commands = run(site.prune_releases, of(volume), 2, NAMES, WHERE)
    assert json.loads(given(commands[0])) == {"do": "remove", "releases": ["b-local"]}
    assert cluster.asked == [(name, {"do": "remove", "releases": ["b-local"]}) for name in NAMES[1:]]


def test_local_release_is_unpacked_on_all_nodes_before_the_site_update_starts(monkeypatch: pytest.MonkeyPatch):
    cluster = Cluster(monkeypatch, {"running": f"{NEW}-local", "before": OLD, "why": ""})
    local = RequestedRelease(WANTED.release, f"{NEW}-local", None)
    run(site.activate_release, of(RUNS), local, NAMES, WHERE)
    assert sorted(cluster.asked[:3]) == [(name, {"do": "spread", "release": f"{NEW}-local"}) for name in NAMES]
    assert cluster.asked[3][1]["do"] == "update"


def test_first_local_release_is_unpacked_on_all_nodes_before_it_is_activated(monkeypatch: pytest.MonkeyPatch):
    cluster = Cluster(monkeypatch, {})
    local = RequestedRelease(WANTED.release, f"{NEW}-local", None)
    monkeypatch.setitem(SITES, SiteInstallation, drupal(code="none"))
    run(site.activate_first_release, of(FLAT), local, NAMES, WHERE)
    assert sorted(cluster.asked[:3]) == [(name, {"do": "spread", "release": f"{NEW}-local"}) for name in NAMES]
    assert cluster.asked[3] == ("nodoha", {"do": "begin", "release": f"{NEW}-local"})
    assert sorted(cluster.asked[4:]) == [(name, {"do": "follow"}) for name in NAMES]
    monkeypatch.setitem(SITES, SiteInstallation, SITE)
    assert run(site.activate_first_release, of(RUNS), local, NAMES, WHERE) == []
    assert run(site.activate_first_release, of(FLAT), None, NAMES, WHERE) == []


@pytest.mark.parametrize("release", [NEW, f"{NEW}-local"])
def test_first_release_activated_without_waiting_is_synced_to_all_nodes_in_a_later_step(
    monkeypatch: pytest.MonkeyPatch, release
):
    cluster = Cluster(monkeypatch, {})
    one = RequestedRelease(WANTED.release, release, None)
    monkeypatch.setitem(SITES, SiteInstallation, drupal(code="none"))
    run(site.activate_first_release, of(FLAT), one, NAMES, WHERE, wait=False)
    done = [(name, what["do"]) for name, what in cluster.asked]
    unpacked = [("nodoha", "spread"), ("nodoha", "begin"), ("nodoha2", "spread"), ("nodoha3", "spread")]
    assert done == (unpacked if one.is_local else [("nodoha", "begin")])
    cluster.asked.clear()
    run(site.sync_release, of(RUNS), one, NAMES)
    assert sorted(cluster.asked) == [(name, {"do": "follow"}) for name in NAMES]
    assert run(site.sync_release, of(RUNS), None, NAMES) == []


def begun(one, wanted=WANTED, **named):
    return perform(
        site.activate_first_release,
        wanted,
        NAMES,
        WHERE,
        facts={SiteInstallation: one},
        peers=dict.fromkeys(NAMES, FLAT),
        **named,
    )


def test_deleted_release_marker_file_is_recreated_only_for_a_managed_site(tmp_path: Path):
    lost = drupal(release=None, unmarked=True, settings="ours", made=True)
    assert decide_unpack(lost, "sha256:1").action == "mark"
    for one in (replace(lost, made=False), replace(lost, settings="foreign"), replace(lost, unmarked=False)):
        assert decide_unpack(one, "sha256:1").action == "nothing"
    done = perform(
        site.activate_first_release, None, NAMES, replace(WHERE, root=str(tmp_path)), facts={SiteInstallation: lost}
    )
    assert execute(*done.commands).returncode == 0
    assert '"checksum": "unknown"' in (tmp_path / ".webha-release").read_text()


def test_deploy_does_not_switch_to_a_different_release_but_suggests_the_update_task(monkeypatch: pytest.MonkeyPatch):
    said: list[str] = []
    monkeypatch.setattr(site, "add_final_note", said.append)
    assert begun(drupal(release="sha256:old"), None, named=Release("/srv/new.tar", "sha256:new")).idle
    assert begun(drupal(version="11.1.9"), None, version="11.2.10").idle
    assert all("to update, run tasks/site.py" in one for one in said)
    assert len(said) == 2


def test_site_code_that_disappears_during_a_deploy_gives_an_error_that_asks_for_a_rerun():
    assert "run this again" in begun(drupal(code="none"), None).refused


def test_deprecated_drupal_release_operation_still_installs_the_first_release(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
):
    with pytest.warns(DeprecationWarning, match="webha.drupal"):
        from webha.drupal.operations import release as former_release  # noqa: PLC0415 (importing it warns)
    hosts = [SimpleNamespace(name=name) for name in NAMES]
    monkeypatch.setattr(
        compat_operations,
        "context",
        SimpleNamespace(
            start_run=list,
            get_cluster_hosts=lambda: hosts,
            call_or_abort=lambda f, *a: f(*a),
            get_settings=lambda: SimpleNamespace(active_address="10.0.0.250"),
        ),
    )
    monkeypatch.setattr(compat_operations, "build_program_files", lambda _: [])
    monkeypatch.setattr(site, "get_fact_from_hosts", lambda _fact, names, **_: dict.fromkeys(names, FLAT))
    monkeypatch.setattr(remote, "get_operation_privileges", dict)
    monkeypatch.setattr(compat_operations, "host", SimpleNamespace(noop=str))
    release = Release(str(archive(tmp_path / "drupal-11.2.10.tar.gz")), None)
    named = {"root": "/srv/www", "database": "drupal", "user": "drupal"}
    facts = {SiteInstallation: drupal(code="none"), SiteReleases: FLAT, Files: {}}
    done = perform(former_release, release, facts=facts, **named)
    assert json.loads(given(done.commands[-2]))["do"] == "place"
    assert hasattr(done.commands[-1], "function")
    assert perform(former_release, release, facts={SiteInstallation: drupal()}, **named).idle
    assert perform(former_release, None, facts={SiteInstallation: drupal()}, by_links=True, **named).commands == []
