"""The page as a browser and a screen reader get it."""

import re
from dataclasses import replace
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
VOID_TAGS = {"meta", "br", "hr", "img", "input", "link"}
HEALTHY_PAGE = StatusPage(
    "hacloud", NOW, "nodoha", NODES, ("vip", "galera", "backup"), served=True, holder="nodoha", survives=True
)
HOSTILE_TEXT = '<script>alert(1)</script> & "x" \' </p>'


class PageReader(HTMLParser):
    """Parse a page into its unclosed tags, its elements with their attributes, and its text in each language."""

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
        if tag not in VOID_TAGS:
            self.open.append((tag, dict(attrs)))

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop()[0] == tag

    def handle_data(self, data: str) -> None:
        for tag, attributes in self.open:
            if tag == "div" and "id" in attributes:
                self.texts[str(attributes["id"])] += data


def build_problem(layer, text, nodes=(), help_="", code="", *, since=0.0, unknown=False):
    return PageProblem(code, layer, text, help_, since=since, nodes=nodes, unknown=unknown)


def build_page(**changes: object) -> StatusPage:
    return StatusPage(**{**vars(HEALTHY_PAGE), **changes})  # type: ignore[arg-type]


def test_status_page_strings_have_the_same_placeholders_in_english_and_spanish() -> None:
    for key, text in STRINGS_BY_LANGUAGE["en"].items():
        assert text
        assert STRINGS_BY_LANGUAGE["es"][key].count("{}") == text.count("{}")


def test_every_monitor_problem_code_has_a_status_page_text() -> None:
    source = Path(webha_node.monitor.problems.__file__).read_text()
    codes = set(re.findall(r'create_problem\(\s*"([a-z-]+)"', source)) | {
        code for code, _ in webha_node.monitor.problems._READINESS_PROBLEMS.values()
    }
    assert len(codes) > 15
    assert {f"code {problem_code}" for problem_code in codes} <= STRINGS_BY_LANGUAGE["en"].keys()


def test_status_page_is_well_formed_html_without_scripts_or_external_resources() -> None:
    reader = PageReader(build_page(troubles=(build_problem("galera", "gone", ("nodoha2",), "journalctl"),)))
    assert reader.open == []
    ids = [attributes["id"] for _, attributes in reader.elements if "id" in attributes]
    assert len(ids) == len(set(ids))
    assert {tag for tag, _ in reader.elements} & {"script", "img", "link", "iframe"} == set()
    assert not any({"src", "onclick", "style"} & attributes.keys() for _, attributes in reader.elements)
    assert "url(" not in reader.source
    assert "@import" not in reader.source


def test_status_page_shows_each_problem_and_its_command_in_both_languages() -> None:
    problems = (
        build_problem(
            "galera", "mariadbd does not answer", ("nodoha2",), "journalctl -u mariadb", "database", since=NOW - 60
        ),
        build_problem("backup", "the last restore point is 50 hours old", (), "pyinfra inventory.py tasks/backup.py"),
    )
    reader = PageReader(build_page(troubles=problems))
    for language, text in reader.texts.items():
        for problem in problems:
            assert problem.text in text
            assert problem.help in text
        assert STRINGS_BY_LANGUAGE[language]["code database"] in text
        assert STRINGS_BY_LANGUAGE[language]["no problems"] not in text


def test_status_page_escapes_html_in_text_from_nodes() -> None:
    hostile_page = build_page(
        cluster=HOSTILE_TEXT,
        holder=HOSTILE_TEXT,
        nodes=(HOSTILE_TEXT, "b"),
        troubles=(build_problem("galera", HOSTILE_TEXT, (HOSTILE_TEXT,), HOSTILE_TEXT, HOSTILE_TEXT),),
        failovers=(Failover(NOW, HOSTILE_TEXT, HOSTILE_TEXT, HOSTILE_TEXT, HOSTILE_TEXT),),
        work=((HOSTILE_TEXT, HOSTILE_TEXT),),
        details={"galera": HOSTILE_TEXT},
    )
    reader = PageReader(hostile_page)
    assert "<script" not in reader.source
    assert all(text.count(HOSTILE_TEXT) >= 10 for text in reader.texts.values())


def test_status_page_headline_says_whether_and_by_which_node_the_site_is_served() -> None:
    for served, headline in (
        (True, "✓ The site is served by nodoha"),
        (False, "✕ The site is not served"),
        (None, "? It is not known whether the site is served"),
    ):
        assert headline in PageReader(build_page(served=served)).texts["en"]


def test_status_page_lists_an_unreachable_node_once_and_not_once_per_component() -> None:
    lost = tuple(
        build_problem(layer, "the node was not reached", ("nodoha3",), unknown=True) for layer in HEALTHY_PAGE.layers
    )
    assert PageReader(build_page(troubles=lost)).texts["en"].count("the node was not reached") == 1


@pytest.mark.parametrize(
    ("changes", "cells"),
    [
        ({}, (STATE_OK, STATE_OK, STATE_OK)),
        ({"silent": frozenset({"nodoha3"})}, (STATE_OK, STATE_OK, STATE_UNKNOWN)),
        ({"unclear": frozenset({"galera"})}, (STATE_UNKNOWN, STATE_UNKNOWN, STATE_UNKNOWN)),
        ({"troubles": (build_problem("galera", "x", ("nodoha2",)),)}, (STATE_OK, STATE_PROBLEM, STATE_OK)),
        (
            {"troubles": (build_problem("galera", "x", ("nodoha2",), unknown=True),)},
            (STATE_OK, STATE_UNKNOWN, STATE_OK),
        ),
        ({"troubles": (build_problem("galera", "x"),)}, (STATE_PROBLEM, STATE_PROBLEM, STATE_PROBLEM)),
        ({"troubles": (build_problem("vip", "x", ("nodoha2",)),)}, (STATE_OK, STATE_OK, STATE_OK)),
    ],
)
def test_status_page_shows_a_component_as_ok_only_if_its_state_is_known_and_has_no_problem(
    changes: dict[str, object], cells: tuple[str, ...]
) -> None:
    assert tuple(build_page(**changes).get_layer_state("galera", node) for node in NODES) == cells


def test_last_day_is_plotted_with_its_updates_and_failovers_and_a_cause_stays_text():
    totals = {"requests": 1200, "errors": 3, "p95_ms": 250, "hit_rate": 0.9}
    report = {
        "site": "main",
        **totals,
        "timeline": [{"at": NOW - 900 * step, **totals} for step in (1, 2, 200)],
        "updates": [NOW - 600],
        "causes": [{"since": NOW - 900, "until": NOW, "cause": HOSTILE_TEXT}],
    }
    failovers = tuple(Failover(NOW - age, "nodoha2", "nodoha") for age in (300, 200_000))
    page = PageReader(replace(HEALTHY_PAGE, traffic=(report,), failovers=failovers))
    tags = [tag for tag, _ in page.elements]
    assert (tags.count("svg"), tags.count("rect"), tags.count("script")) == (8, 16, 0)
    assert [attributes["class"] for tag, attributes in page.elements if tag == "path"] == ["update", "failover"] * 8
    assert HOSTILE_TEXT in page.texts["en"]
    assert "Requests: 1,200" in " ".join(page.texts["en"].split())
