"""The page as a browser and a screen reader get it."""

import re
from html.parser import HTMLParser
from pathlib import Path

import pytest

import webha_node.monitor.problems
from webha_node.monitor.page.markup import render_status_page
from webha_node.monitor.page.state import STATE_OK, STATE_PROBLEM, STATE_UNKNOWN, PageProblem, StatusPage
from webha_node.monitor.page.words import STRINGS_BY_LANGUAGE
from webha_node.monitor.state import Failover

NODES = ("nodoha", "nodoha2", "nodoha3")
NOW = 1_800_000_000.0
VOID = {"meta", "br", "hr", "img", "input", "link"}
WHOLE = StatusPage(
    "hacloud", NOW, "nodoha", NODES, ("vip", "galera", "backup"), served=True, holder="nodoha", survives=True
)
EVIL = '<script>alert(1)</script> & "x" \' </p>'


class Reader(HTMLParser):
    """Takes a page apart: what is open, every element with its attributes, and the text that a person gets in one
    language.
    """

    def __init__(self, page: StatusPage) -> None:
        super().__init__()
        self.open: list[tuple[str, dict[str, str | None]]] = []
        self.elements: list[tuple[str, dict[str, str | None]]] = []
        self.texts: dict[str, str] = {"en": "", "es": ""}
        self.source = render_status_page(page)
        self.feed(self.source)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attrs)))
        if tag not in VOID:
            self.open.append((tag, dict(attrs)))

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop()[0] == tag

    def handle_data(self, data: str) -> None:
        for tag, attributes in self.open:
            if tag == "div" and "id" in attributes:
                self.texts[str(attributes["id"])] += data


def trouble(layer, text, nodes=(), help_="", code="", *, since=0.0, unknown=False):
    return PageProblem(code, layer, text, help_, since=since, nodes=nodes, unknown=unknown)


def page(**changes: object) -> StatusPage:
    return StatusPage(**{**vars(WHOLE), **changes})  # type: ignore[arg-type]


def test_each_word_has_the_same_places_to_fill_in_in_both_languages() -> None:
    for key, text in STRINGS_BY_LANGUAGE["en"].items():
        assert text
        assert STRINGS_BY_LANGUAGE["es"][key].count("{}") == text.count("{}")


def test_every_problem_that_the_watch_knows_has_its_words() -> None:
    source = Path(webha_node.monitor.problems.__file__).read_text()
    codes = set(re.findall(r'Problem\(\s*"([a-z-]+)"', source)) | {
        code for _, code, _ in webha_node.monitor.problems._READINESS_PROBLEMS.values()
    }
    assert len(codes) > 15
    assert {f"code {one}" for one in codes} <= STRINGS_BY_LANGUAGE["en"].keys()


def test_the_page_is_well_formed_and_loads_and_runs_nothing() -> None:
    reader = Reader(page(troubles=(trouble("galera", "gone", ("nodoha2",), "journalctl"),)))
    assert reader.open == []
    ids = [attributes["id"] for _, attributes in reader.elements if "id" in attributes]
    assert len(ids) == len(set(ids))
    assert {tag for tag, _ in reader.elements} & {"script", "img", "link", "iframe"} == set()
    assert not any({"src", "onclick", "style"} & attributes.keys() for _, attributes in reader.elements)
    assert "url(" not in reader.source
    assert "@import" not in reader.source


def test_each_problem_is_in_it_in_both_languages_with_its_command() -> None:
    troubles = (
        trouble(
            "galera", "mariadbd does not answer", ("nodoha2",), "journalctl -u mariadb", "database", since=NOW - 60
        ),
        trouble("backup", "the last restore point is 50 hours old", (), "pyinfra inventory.py tasks/backup.py"),
    )
    reader = Reader(page(troubles=troubles))
    for language, text in reader.texts.items():
        for one in troubles:
            assert one.text in text
            assert one.help in text
        assert STRINGS_BY_LANGUAGE[language]["code database"] in text
        assert STRINGS_BY_LANGUAGE[language]["no problems"] not in text


def test_what_a_node_says_stays_text() -> None:
    shown = page(
        cluster=EVIL,
        holder=EVIL,
        nodes=(EVIL, "b"),
        troubles=(trouble("galera", EVIL, (EVIL,), EVIL, EVIL),),
        failovers=(Failover(NOW, EVIL, EVIL, EVIL, EVIL),),
        work=((EVIL, EVIL),),
        details={"galera": EVIL},
    )
    reader = Reader(shown)
    assert "<script" not in reader.source
    assert all(text.count(EVIL) >= 10 for text in reader.texts.values())


def test_the_headline_says_whether_the_site_is_served_and_by_whom() -> None:
    for served, words in (
        (True, "✓ The site is served by nodoha"),
        (False, "✕ The site is not served"),
        (None, "? It is not known whether the site is served"),
    ):
        assert words in Reader(page(served=served)).texts["en"]


def test_a_node_that_is_not_reached_is_said_once_and_not_for_each_layer() -> None:
    lost = tuple(trouble(layer, "the node was not reached", ("nodoha3",), unknown=True) for layer in WHOLE.layers)
    assert Reader(page(troubles=lost)).texts["en"].count("the node was not reached") == 1


@pytest.mark.parametrize(
    ("changes", "cells"),
    [
        ({}, (STATE_OK, STATE_OK, STATE_OK)),
        ({"silent": frozenset({"nodoha3"})}, (STATE_OK, STATE_OK, STATE_UNKNOWN)),
        ({"unclear": frozenset({"galera"})}, (STATE_UNKNOWN, STATE_UNKNOWN, STATE_UNKNOWN)),
        ({"troubles": (trouble("galera", "x", ("nodoha2",)),)}, (STATE_OK, STATE_PROBLEM, STATE_OK)),
        ({"troubles": (trouble("galera", "x", ("nodoha2",), unknown=True),)}, (STATE_OK, STATE_UNKNOWN, STATE_OK)),
        ({"troubles": (trouble("galera", "x"),)}, (STATE_PROBLEM, STATE_PROBLEM, STATE_PROBLEM)),
        ({"troubles": (trouble("vip", "x", ("nodoha2",)),)}, (STATE_OK, STATE_OK, STATE_OK)),
    ],
)
def test_a_layer_is_well_on_a_node_only_where_nothing_speaks_against_it(
    changes: dict[str, object], cells: tuple[str, ...]
) -> None:
    assert tuple(page(**changes).get_layer_state("galera", node) for node in NODES) == cells
