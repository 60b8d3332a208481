"""Which copy wins a repair."""

from itertools import permutations, product

import pytest

from webha_node.bricks import decisions
from webha_node.bricks.listing import UNREADABLE
from webha_node.bricks.model import FILE, FOLDER, Copy
from webha_node.bricks.repair import select_winners
from webha_node.protocol import RepairBricks

GONE, EMPTY, SHORT, FULL = Copy(), Copy(FILE, 0, "1"), Copy(FILE, 5, "1", 0, "s"), Copy(FILE, 9, "1", 0, "f")
ROTTEN, NEWER = FULL._replace(content="r"), Copy(FILE, 9, "2", 60 * 10**9, "n")


def by_node(*copies):
    return dict(zip("abc", copies, strict=False))


@pytest.mark.parametrize(
    ("copies", "winner"),
    [
        ((FULL, FULL, EMPTY), "a"),
        ((EMPTY, EMPTY, FULL), "c"),
        ((GONE, FULL, FULL), "b"),
        ((SHORT, FULL, FULL), "b"),
        ((ROTTEN, FULL, FULL), "b"),
        ((FULL, NEWER, NEWER), "b"),
        ((FULL._replace(content=UNREADABLE), FULL), "b"),
        ((FULL, FULL, NEWER), None),
        ((GONE, GONE, FULL), None),
        ((EMPTY, GONE, GONE), "b"),
        ((EMPTY, GONE), None),
        ((SHORT, SHORT, FULL), None),
        ((FULL, ROTTEN), None),
        ((FULL, FULL, Copy(FOLDER)), None),
    ],
)
def test_copy_wins_only_if_the_case_is_clear(copies, winner):
    assert decisions.choose_winners({"x": by_node(*copies)}).get("x") == winner


def test_repair_after_a_power_cut_keeps_what_most_bricks_have_confirmed():
    for confirmed, other in (*permutations((EMPTY, SHORT, FULL), 2), (EMPTY, GONE)):
        for copies in set(permutations((confirmed, confirmed, other._replace(gfid="other")))):
            assert by_node(*copies)[decisions.choose_after_interruption({"x": by_node(*copies)})["x"]] == confirmed


def test_no_content_is_lost_without_the_owners_choice():
    choose = decisions.choose_winners
    for copies in product((GONE, EMPTY, SHORT, FULL, ROTTEN, NEWER), repeat=3):
        if len(set(copies)) > 1 and (node := choose({"x": by_node(*copies)}).get("x")):
            winner = by_node(*copies)[node]
            assert winner != GONE or sorted(copies) == [EMPTY, GONE, GONE]  # the remains of a failed upload
            assert winner.size == max(copy.size for copy in copies)


def test_pending_heal_of_another_name_does_not_disqualify_the_only_good_copy():
    empty = EMPTY._replace(stale_names=("c",))
    assert not decisions.is_healing(by_node(empty, empty, FULL))
    assert decisions.choose_winners({"x": by_node(empty, empty, FULL)}) == {"x": "c"}


def test_folder_that_was_renamed_on_some_bricks_is_left_to_the_owner():
    folder = Copy(FOLDER, gfid="7")
    differences = {
        "old": by_node(GONE, GONE, folder),
        "old/x": by_node(GONE, GONE, FULL),
        "new": by_node(folder, folder, GONE),
        "new/x": by_node(FULL, FULL, GONE),
    }
    assert decisions.choose_winners(differences) == decisions.choose_after_interruption(differences) == {}


def test_preferred_node_overrides_a_clear_case_only_below_a_named_path():
    differences = {"files/clear": by_node(EMPTY, FULL, FULL), "files-2/open": by_node(GONE, GONE, FULL)}
    assert select_winners(differences, RepairBricks("a")) == {"files/clear": "b", "files-2/open": "a"}
    assert select_winners(differences, RepairBricks("a", "/files/")) == {"files/clear": "a"}


def test_truncated_copy_loses_against_two_others_even_if_it_is_newer():
    truncated = SHORT._replace(mtime_ns=10**12)
    differences = {"x": by_node(truncated, FULL, FULL), "y": by_node(truncated, truncated, FULL)}
    assert decisions.choose_against_damaged_copies(differences) == {"x": "b"}


def test_confirmed_shorter_text_survives_a_rename_that_a_power_cut_interrupted():
    rewritten = SHORT._replace(mtime_ns=10**12)
    copies = by_node(FULL._replace(gfid="2"), rewritten, rewritten)
    assert copies[decisions.choose_after_interruption({"x": copies})["x"]] == rewritten
