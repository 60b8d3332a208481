"""The files, links, anchors, commands, settings and messages that the docs mention exist."""

import ast
import re
import subprocess
import tomllib
from collections.abc import Iterator

import pytest

from tests.differential.documented import RULES
from webha.settings.retired import RETIRED_SETTINGS
from webha.settings.schema import TASK_OPTION_NAMES, Settings
from webha_node.monitor.alerts.events import ALERT_DELAY_SECONDS, DEFAULT_DELAY_SECONDS

from .stubs import ROOT

PAGES = sorted(
    ROOT / name
    for name in subprocess.run(
        ["git", "-C", ROOT, "ls-files", "--cached", "--others", "--exclude-standard", "*.md"],
        capture_output=True,
        text=True,
        check=True,
    ).stdout.splitlines()
    if (ROOT / name).is_file()
)
README, ERRORS = ROOT / "README.md", ROOT / "docs/error-messages.md"
BLOCK = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
# A repository path, recognized by its first folder.
FILE = re.compile(r"(?<![\w/.-])((?:script|tasks|src|tests|lab|templates|group_data|docs)/[\w./-]*\w)")

every_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))


def extract_prose(page):
    """Return the page without code blocks and inline code."""
    return re.sub(r"`[^`\n]*`", "`", BLOCK.sub("", page.read_text()))


def extract_code(page):
    """Return the page's code blocks and inline code."""
    text = page.read_text()
    return "\n".join([*BLOCK.findall(text), *re.findall(r"`([^`\n]+)`", BLOCK.sub("", text))])


def list_anchors(page):
    """Return the names that GitHub gives the page's headings."""
    titles = re.findall(r"^#+ (.+)$", BLOCK.sub("", page.read_text()), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


@every_page
def test_every_relative_link_and_anchor_in_the_docs_resolves(page):
    for target in re.findall(r"\]\(([^)\s]+)\)", extract_prose(page)):
        if re.match(r"https?://", target):
            continue
        path, _, anchor = target.partition("#")
        linked_file = (page.parent / path).resolve() if path else page
        assert linked_file.exists(), target
        assert not anchor or anchor in list_anchors(linked_file), target


def test_every_doc_page_is_reachable_from_the_readme():
    reached, pending = set(), {README}
    while pending:
        page = pending.pop()
        reached.add(page)
        links = re.findall(r"\]\(([^)\s#]+\.md)", extract_prose(page))
        pending |= {(page.parent / link).resolve() for link in links if "://" not in link} - reached
    assert [str(page) for page in PAGES if page.resolve() not in reached] == []


def test_index_lists_every_page_once():
    index = ROOT / "docs/README.md"
    listed = re.findall(r"^- \[.+?\]\(([\w-]+\.md)\): ", index.read_text(), re.MULTILINE)
    assert sorted(listed) == sorted(page.name for page in ROOT.glob("docs/*.md") if page != index)


@every_page
def test_every_repository_path_mentioned_in_the_docs_exists(page):
    names = {name for name in FILE.findall(extract_code(page)) if not re.search(r"NAME|LAYER|VARIANT", name)}
    assert [name for name in sorted(names) if not (ROOT / name).exists()] == []


def test_every_doc_page_mentioned_in_the_code_exists():
    """Covers messages, comments and docstrings."""
    folders = ("src", "tasks", "templates", "tests", "lab", "script", "group_data")
    files = [
        path
        for folder in folders
        for path in (ROOT / folder).rglob("*")
        if path.suffix in ("", ".py", ".sh", ".j2", ".part")
    ]
    names = {name for path in files if path.is_file() for name in re.findall(r"docs/[\w/.-]+?\.md", path.read_text())}
    assert [name for name in sorted(names) if not (ROOT / name).exists()] == [
        "docs/decisions/0009-x.md"
    ]  # sample data in test_data_reference.py


@every_page
def test_every_test_cluster_and_benchmark_command_mentioned_in_the_docs_exists(page):
    verbs = (ROOT / "lab/__main__.py").read_text()
    benches = (ROOT / "script/bench").read_text()
    text = extract_code(page)
    assert [name for name in re.findall(r"script/lab ([a-z]+)", text) if f'"{name}"' not in verbs] == []
    assert [name for name in re.findall(r"script/bench ([a-z]+)", text) if f"script/bench {name}" not in benches] == []


@every_page
def test_every_setting_assigned_in_the_docs_exists(page):
    """A name that is not a setting must be a daemon's option that a template sets."""
    text = extract_code(page)
    templates = "\n".join(path.read_text() for path in ROOT.glob("templates/**/*.j2"))
    options = set(re.findall(r"--data (\w+)=", text)) - {*TASK_OPTION_NAMES, "KEY"}
    assigned = re.findall(r"^(?:echo ')?([a-z]+(?:_[a-z]+)+) = ", text, re.MULTILINE)
    retired = set(RETIRED_SETTINGS) if page.name in ("CHANGELOG.md", "upgrade-webha.md") else set()
    names = {*options, *assigned} - retired
    assert sorted(name for name in names if not hasattr(Settings, name) and name not in templates) == []


def list_source_strings() -> Iterator[str]:
    """Yield every Python string and every shell script, with "…" in place of each interpolated value."""
    for path in ROOT.glob("src/**/*.sh"):
        yield re.sub(r"\$(\w+|\{\w+\})", "…", path.read_text())
    for path in [*ROOT.glob("src/**/*.py"), *ROOT.glob("tasks/*.py")]:
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.JoinedStr):
                yield "".join(str(part.value) if isinstance(part, ast.Constant) else "…" for part in node.values)
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield re.sub(r"\{\w*\}", "…", node.value)


def test_every_error_message_in_the_docs_exists_in_the_code():
    strings = "\n".join(list_source_strings())
    rows = re.findall(r"^\| (`.+?) \| ", ERRORS.read_text(), re.MULTILINE)
    messages = [message for row in rows for message in re.findall(r"`([^`]+)`", row)]
    assert len(rows) == len(re.findall(r"^\| (?!message )", ERRORS.read_text(), re.MULTILINE)) > 0
    parts = [part.strip(" :,.()'") for message in messages for part in message.split("…")]
    assert [part for part in parts if part not in strings] == []


def test_readme_has_at_most_110_lines():
    assert len(README.read_text().splitlines()) <= 110


def test_changelog_starts_with_the_current_version():
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    changes = (ROOT / "CHANGELOG.md").read_text()
    assert re.search(r"^## (.+)$", changes, re.MULTILINE)[1] == ("Unreleased" if ".dev" in version else version)


def test_docs_list_every_known_way_in_which_the_cluster_behaves_differently_from_a_single_server():
    rows = re.findall(r"^\| (.+?) \| ", (ROOT / "docs/single-server.md").read_text(), re.MULTILINE)
    assert [name for name in RULES if name not in rows] == []


@pytest.mark.parametrize(
    ("phrase", "code"),
    [
        ("a node is off", "node-away"),
        ("shut down cleanly", "node-left"),
        ("the database's disk is full", "database-disk"),
        ("the site is not served", "site-down"),
        ("no majority", "no-quorum"),
        ("95% of its space", "disk-full"),
        ("table lock", "table-lock"),
        ("moved four times", "address-restless"),
        ("certificate order", "acme"),
        ("certificate expires", "certificate"),
        ("public link", "public-link"),
        ("another machine uses", "address-shared"),
        ("a brick has failed", "brick-away"),
        ("overload", "overload"),
        ("failed unit", "unit-failed"),
        ("front page", "site-failing"),
        ("front page", "front-page"),
        ("cron has failed", "cron-failing"),
        ("not healing", "gluster-heal"),
    ],
)
def test_documented_alert_delay_is_the_one_that_the_nodes_use(phrase, code):
    page = (ROOT / "docs/alerts.md").read_text()
    number, unit = re.search(rf"^\|.*{phrase}.* \| (\d+) (s|min) \|$", page, re.MULTILINE).groups()
    assert int(number) * {"s": 1, "min": 60}[unit] == ALERT_DELAY_SECONDS.get(code, DEFAULT_DELAY_SECONDS)[0]
