"""The plan of the power cut benchmark, and the ledger that judges the bricks."""

import itertools
import shutil
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from tests.faults import site
from tests.faults.ledger import Ledger, build_content, compute_checksum, describe_damage, find_differences
from tests.faults.power_cuts import ACTIVITIES, TARGETS, Outcome, plan_cuts

NAME = "1/file"
OLD, NEW, EMPTY = map(compute_checksum, (build_content(NAME, 1), build_content(NAME, 2), ""))


def list_problems(operation: str, listing: dict[str, str], *, is_acknowledged: bool) -> list[str]:
    ledger = Ledger("/uploads")
    if operation != "create":
        ledger.record("create", NAME, is_acknowledged=True)
    ledger.record(operation, NAME, is_acknowledged=is_acknowledged)
    return sorted(item.problem for item in ledger.compare("brick", listing))


@pytest.mark.parametrize(
    ("operation", "listing", "if_acknowledged", "if_unanswered"),
    [
        ("create", {NAME: EMPTY}, ["empty"], []),
        ("create", {}, ["missing"], []),
        ("overwrite", {NAME: OLD}, ["wrong content"], []),
        ("overwrite", {NAME: EMPTY}, ["empty"], []),
        ("overwrite", {}, ["missing"], ["missing"]),
        ("replace", {NAME: NEW}, [], []),
        ("replace", {NAME: EMPTY}, ["empty"], ["empty"]),
        ("rename", {NAME: OLD}, ["back after deletion", "missing"], []),
        ("rename", {}, ["missing"], ["missing"]),
        ("delete", {NAME: OLD}, ["back after deletion"], []),
    ],
)
def test_brick_is_judged_by_what_the_client_was_told(
    operation: str, listing: dict[str, str], if_acknowledged: list[str], if_unanswered: list[str]
) -> None:
    assert list_problems(operation, listing, is_acknowledged=True) == if_acknowledged
    assert list_problems(operation, listing, is_acknowledged=False) == if_unanswered


@pytest.mark.skipif(not shutil.which("php"), reason="needs PHP")
@pytest.mark.parametrize("operation", ["create", "overwrite", "replace", "rename", "delete"])
def test_ledger_predicts_the_files_that_the_probe_page_writes(operation: str, tmp_path: Path) -> None:
    page = (site.HERE / "probe.php").read_text()
    functions = page[page.index("function ") : page.index("try {")]
    calls = "".join(f"change_file('{tmp_path}', '{step}', '{NAME}') || exit(1);" for step in ("create", operation))
    subprocess.run(["php", "-r", functions + calls], check=True)
    listing = {str(path.relative_to(tmp_path)): compute_checksum(path.read_text()) for path in tmp_path.glob("*/*")}
    assert list_problems(operation, listing, is_acknowledged=True) == []


def test_files_that_differ_between_bricks_are_reported() -> None:
    listings = {"first": {"a": OLD, "b": OLD, "c": OLD}, "second": {"a": OLD, "b": NEW}}
    assert describe_damage(find_differences("up", listings)) == ["bricks: 2 different (up/b, up/c)"]


def test_forty_cuts_combine_every_activity_with_every_target() -> None:
    cuts = plan_cuts(1, 40)
    assert {(cut.during, cut.target) for cut in cuts} == set(itertools.product(ACTIVITIES, TARGETS))
    assert Counter(cut.target for cut in cuts) == dict.fromkeys(TARGETS, 10)


def test_seed_determines_the_plan() -> None:
    assert plan_cuts(1, 10) == plan_cuts(1, 40)[:10] != plan_cuts(2, 10)


def test_cut_counts_only_if_every_node_lost_its_marker_under_writes() -> None:
    cut = plan_cuts(1, 1)[0]
    assert Outcome(cut, {"first": True, "second": True}, writes=1).verdict == "ok"
    assert Outcome(cut, {"first": True, "second": False}, writes=1).verdict == "not counted"
    assert Outcome(cut, {"first": True}, writes=0).verdict == "not counted"
    assert Outcome(cut, {"first": False}, findings=["1 empty"]).verdict == "FAILED"
