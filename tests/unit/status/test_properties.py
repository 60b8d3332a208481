"""The diagnosis depends on what is wrong, and not on names or on the wording of other programs."""

import re
from collections.abc import Mapping
from copy import copy
from dataclasses import fields, is_dataclass, replace
from itertools import combinations
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from webha.backup.state import BackupFailure
from webha.site.local_files import NodeLocalPath
from webha.site.tables import TableProblem
from webha.status.decisions import build_report
from webha.status.state import FurtherSiteStatus, Report, UnitStatus
from webha.status.text import format_report

from ..firewall.test_firewall import CLOSED
from ..stubs import NAMES
from .healthy_stack import (
    BACKUPS,
    BRICKS,
    CERTIFICATE,
    MAC_ADDRESSES,
    MEMBER,
    NOW,
    RELEASES,
    UNITS,
    A,
    B,
    C,
    build_expected_stack,
    build_healthy_nodes,
    replace_fields,
)
from .test_diagnosis import build_view

EXPIRED = (replace(CERTIFICATE[0], subject=f"{C}.example.org", begins=0, ends=NOW.timestamp() - 1),)
ABSENCES = ("", "node-unreachable", "node-slow", "node-evicted")  # of the third node
# Words of the status's own sentences, and of paths.
NAME_WORDS = ("www", "var", "unknown", "the", "is", "site", "full", "gluster", "node", "run", "files", "example")
PHRASES = (*NAME_WORDS, *NAMES, "could not be fenced", "files need healing", ": systemctl x", "is not online", "a.py")


def list_faults(text: str) -> dict[str, tuple[str, dict[str, Any]]]:
    """Return independent faults by their codes, each as a node and changes to its status. ``text`` is an error."""
    return {
        "disk-full": (A, {"disks": {"/var/www": 99}}),
        "disk-read-only": (B, {"read_only": ("/var",)}),
        "unit-failed": (B, {"failed": (f"{C}.service",)}),
        "unit-stopped": (B, {"daemons": UNITS | {"webha-watch.service": UnitStatus(False, "enabled")}}),
        "firewall-open": (A, {"firewall": replace(CLOSED, loaded=False)}),
        "node-certificate-expired": (B, {"galera": replace(MEMBER, certificates=EXPIRED)}),
        "database-unsafe": (A, {"galera": replace(MEMBER, status=MEMBER.status | {"wsrep_osu_method": "RSU"})}),
        "web-server": (B, {"health": text}),
        "web-configuration": (A, {"refused": text}),
        "certificate": (A, {"certificate": EXPIRED, "served": EXPIRED}),
        "brick-away": (A, {"bricks": BRICKS | {f"{B}:/gluster": False}}),
        "address-shared": (B, {"claimants": (MAC_ADDRESSES[A], "02:00:00:00:00:99")}),
        "address-conflict": (A, {"neighbour": (MAC_ADDRESSES[B], "02:00:00:00:00:98")}),
        "public-link": (B, {"link_problem": text}),
        "table-unsuitable": (A, {"unfit": (TableProblem(text, "has no primary key", "ALTER"),)}),
        "code-changed": (B, {"astray": (NodeLocalPath("code", "", text),)}),
        "site-interrupted": (B, {"releases": replace(RELEASES, unfinished=True)}),
        "backup-failed": (A, {"points": replace(BACKUPS, failed=BackupFailure(0, C, text))}),
        "unknown": (B, {"cluster": None}),
    }


def rename(value: Any, names: Mapping[str, str]) -> Any:
    """Return a copy of any data in which the nodes have other names."""
    if isinstance(value, str):
        return re.sub(rf"\b({'|'.join(names)})\b", lambda name: names[name[0]], value)
    if is_dataclass(value):
        value = copy(value)
        for field in fields(value):
            object.__setattr__(value, field.name, rename(getattr(value, field.name), names))
    elif isinstance(value, Mapping):
        value = {rename(key, names): rename(item, names) for key, item in value.items()}
    elif isinstance(value, (tuple, frozenset)):
        value = getattr(value, "_make", type(value))(rename(item, names) for item in value)
    return value


def report_faults(codes, absence="", names=NAMES, site="shop", text="an error") -> Report:
    """Return the report on a cluster with two sites and these faults."""
    nodes = build_view(C) if absence == "node-unreachable" else build_healthy_nodes()
    if absence in ("node-slow", "node-evicted"):
        nodes[A] = replace_fields(nodes[A], **{f"{absence.removeprefix('node-')}_node": C})
    for code in codes:
        node, changes = list_faults(text)[code]
        nodes[node] = replace_fields(nodes[node], **changes)
    nodes = nodes if names is NAMES else rename(nodes, dict(zip(NAMES, names, strict=True)))
    for name, status in nodes.items():
        if status:
            nodes[name] = replace(
                status, further={site: FurtherSiteStatus(status.site, status.points, True, False, "")}
            )
    expected = build_expected_stack(further_sites={site: {"server_name": "further.example.org"}})
    return build_report(nodes, replace(expected, names=tuple(names)))


def list_shown_codes(report: Report) -> list[str]:
    return sorted(found.code for findings in report.shown.values() for found in findings if not found.is_note)


@settings(max_examples=150)
@given(
    codes=st.lists(st.sampled_from(list(list_faults(""))), min_size=1, max_size=3, unique=True),
    absence=st.sampled_from(ABSENCES),
    names=st.lists(st.sampled_from(NAME_WORDS), min_size=3, max_size=3, unique=True),
    site=st.sampled_from(NAME_WORDS),
    text=st.lists(st.sampled_from(PHRASES), min_size=1, max_size=3).map(" ".join),
)
@example(codes=["disk-full", "certificate"], absence="node-unreachable", names=["a", "b", "www"], site="www", text="x")
@example(codes=["web-configuration", "backup-failed"], absence="", names=["a", "b", "c"], site="a", text="unknown flag")
def test_other_names_and_error_texts_change_no_diagnosis_and_hide_no_problem(codes, absence, names, site, text):
    plain, changed = report_faults(codes, absence), report_faults(codes, absence, names, site, text)
    assert changed.diagnosis.code == plain.diagnosis.code
    assert changed.diagnosis.absent == ((names[2],) if absence else ())
    assert list_shown_codes(changed) == list_shown_codes(plain)
    assert set(codes) <= set(list_shown_codes(changed))


@pytest.mark.parametrize("absence", ABSENCES)
def test_of_any_two_independent_faults_both_are_on_the_screen_and_have_a_command(absence):
    assert not list_shown_codes(report_faults([], absence))
    for codes in combinations(list_faults(""), 2):
        report = report_faults(codes, absence)
        screen = format_report(report, 0)
        shown = [
            found for findings in report.shown.values() for found in findings if found.command and str(found) in screen
        ]
        assert set(codes) <= {found.code for found in shown}, screen
        assert report.diagnosis.code in ([absence] if absence else [*codes, "certificate-copies"])


def test_full_disk_of_a_slow_node_is_shown_beside_the_diagnosis():
    nodes = build_healthy_nodes()
    nodes |= {A: replace_fields(nodes[A], slow_node=C), C: replace_fields(nodes[C], disks={"/": 100})}
    assert list_shown_codes(build_report(nodes, build_expected_stack())) == ["disk-full"]


def test_healthy_cluster_has_one_line_for_each_site():
    lines = format_report(report_faults([]), 0).splitlines()
    assert [line.split()[0] for line in lines if line.startswith(" ")] == ["shop"]
    assert len(lines) == 11
