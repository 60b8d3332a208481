"""The status as text and as JSON."""

import json

from webha.cluster.state import PageResponse
from webha.lock.state import NodeLockState
from webha.status.decisions import LAYERS, build_report
from webha.status.text import format_report

from ..lock.runs import NOW, entry, held, run
from ..stubs import NAMES
from .healthy_stack import EXPECTED, NOT_REACHED, A, B, C, build_healthy_nodes, build_nodes_with, replace_fields

UNKNOWN = {
    "severity": "error",
    "unknown": True,
    "site": "",
    "advice": "",
    "command": "pyinfra inventory.py tasks/status.py",
}


def build_unhealthy_nodes():
    return build_nodes_with(
        B, disks={"/": 99, "/var": 98}, read_only=("/",), galera=None, page=PageResponse(503, "hacloud")
    ) | {C: None}


def test_status_json_has_the_expected_keys_and_lists_the_cluster_components_in_order():
    report = build_report(build_unhealthy_nodes(), EXPECTED)
    document = json.loads(json.dumps(report.to_json()))
    assert document == report.to_json()
    assert set(document) == {"healthy", "diagnosis", "layers", "lock", "journal", "slow_checks_age"}
    assert list(document["layers"]) == list(LAYERS)
    assert document["healthy"] is False
    assert document["layers"]["galera"] == {
        "healthy": False,
        "problems": [f"{C}: {NOT_REACHED}", f"{B}: unknown, MariaDB did not report its state"],
        "notes": [],
        "findings": [
            {"code": "node-unreachable", "text": "the node was not reached", "nodes": [C], **UNKNOWN},
            {"code": "unknown", "text": "MariaDB did not report its state", "nodes": [B], **UNKNOWN},
        ],
        "state": "primary component of 3",
    }
    assert all(
        set(layer) == {"healthy", "problems", "notes", "state", "findings"} for layer in document["layers"].values()
    )


def test_status_json_of_a_healthy_cluster_marks_every_component_healthy():
    document = build_report(build_healthy_nodes(), EXPECTED).to_json()
    assert [document["healthy"], *(layer["healthy"] for layer in document["layers"].values())] == [True] * (
        1 + len(LAYERS)
    )


def test_status_text_has_one_line_for_each_healthy_cluster_component():
    lines = format_report(build_report(build_healthy_nodes(), EXPECTED), NOW).splitlines()
    labels = [name.replace("drupal", "site") for name in LAYERS]
    assert [line.split()[:2] for line in lines] == [[label, "healthy"] for label in labels] + [["lock", "free"]]
    assert lines[2].endswith("primary component of 3")


def test_status_text_merges_a_problem_shared_by_several_nodes_into_one_line():
    lines = format_report(build_report(build_nodes_with(health=None, failed=("a", "b")), EXPECTED), NOW).splitlines()
    assert [line.strip() for line in lines if line.startswith(" ")] == [
        f"- {', '.join(NAMES)}: {problem}"
        for problem in (
            "a has failed: journalctl -u a",
            "b has failed: journalctl -u b",
            "the health page does not answer",
        )
    ]


def test_status_shows_who_holds_the_deploy_lock_and_stays_healthy():
    report = build_report(build_nodes_with(runs=held(run())), EXPECTED)
    assert report.healthy
    assert format_report(report, NOW).splitlines()[len(LAYERS) :] == [
        "lock     a run of ana@control from /srv/ha (deploy.py, pid 4711, 0.2.0) holds the cluster's lock since "
        f"2025-11-27 12:31:04 (0:03:10 ago), on {', '.join(NAMES)}"
    ]
    (copies,) = report.to_json()["lock"]["held"]
    assert (copies["lock"]["run"]["pid"], copies["nodes"]) == (4711, list(NAMES))


def test_status_shows_an_unreadable_deploy_lock_as_unknown_and_stays_healthy():
    report = build_report(build_nodes_with(B, runs=None), EXPECTED)
    assert report.healthy
    assert format_report(report, NOW).splitlines()[-1] == f"lock     {B}: unknown, no answer"


def test_status_shows_the_last_three_deploy_runs_recorded_on_any_node_without_duplicates():
    entries = [entry(run(number), until=NOW + number, changed={"Galera: packages": (B,)}) for number in range(5)]
    nodes = build_nodes_with(B, C, runs=NodeLockState(None, tuple(entries[2:])))
    report = build_report(nodes | {A: replace_fields(nodes[A], runs=NodeLockState(None, tuple(entries[:3])))}, EXPECTED)
    shown = [line for line in format_report(report, NOW, verbose=True).splitlines() if line.startswith("journal")]
    assert len(shown) == 3
    assert shown[-1].endswith(f"ana@control from /srv/ha: deploy.py, done; changed “Galera: packages” ({B})")
    assert [record["until"] for record in report.to_json()["journal"]] == [NOW + number for number in (2, 3, 4)]
