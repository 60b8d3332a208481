"""What the documents name exists: files, links, anchors, commands, settings and messages."""

import ast
import re
import subprocess
import tomllib
from collections.abc import Iterator

import pytest

from tests.differential.documented import RULES
from webha.settings.schema import Settings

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
START, ERRORS = ROOT / "README.md", ROOT / "docs/errors.md"
BLOCK = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
# What a page may name of the repository: the first folder tells.
FILE = re.compile(r"(?<![\w/.-])((?:script|tasks|src|tests|lab|templates|group_data|docs)/[\w./-]*\w)")

every_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))


def prose(page):
    """Return the page without its blocks of code and its code."""
    return re.sub(r"`[^`\n]*`", "`", BLOCK.sub("", page.read_text()))


def code(page):
    """Return the page's code: its blocks, and what stands in backquotes."""
    text = page.read_text()
    return "\n".join([*BLOCK.findall(text), *re.findall(r"`([^`\n]+)`", BLOCK.sub("", text))])


def anchors(page):
    """Return the names that GitHub gives the page's headings."""
    titles = re.findall(r"^#+ (.+)$", BLOCK.sub("", page.read_text()), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


@every_page
def test_every_relative_link_and_anchor_in_the_docs_resolves(page):
    for target in re.findall(r"\]\(([^)\s]+)\)", prose(page)):
        if re.match(r"https?://", target):
            continue
        path, _, anchor = target.partition("#")
        there = (page.parent / path).resolve() if path else page
        assert there.exists(), target
        assert not anchor or anchor in anchors(there), target


def test_every_doc_page_is_reachable_from_the_readme():
    found, more = set(), {START}
    while more:
        page = more.pop()
        found.add(page)
        links = re.findall(r"\]\(([^)\s#]+\.md)", prose(page))
        more |= {(page.parent / one).resolve() for one in links if "://" not in one} - found
    assert [str(page) for page in PAGES if page.resolve() not in found] == []


@every_page
def test_every_repository_path_mentioned_in_the_docs_exists(page):
    names = {name for name in FILE.findall(code(page)) if not re.search(r"NAME|LAYER|VARIANT", name)}
    assert [name for name in sorted(names) if not (ROOT / name).exists()] == []


def test_every_doc_page_mentioned_in_the_code_exists():
    """Whoever reads a sentence of a run, a comment or a task's first line finds the page."""
    folders = ("src", "tasks", "templates", "tests", "lab", "script", "group_data")
    files = [
        path for folder in folders for path in (ROOT / folder).rglob("*") if path.suffix in ("", ".py", ".j2", ".part")
    ]
    names = {name for path in files if path.is_file() for name in re.findall(r"docs/[\w/.-]+?\.md", path.read_text())}
    assert [name for name in sorted(names) if not (ROOT / name).exists()] == [
        "docs/decisions/0009-x.md"
    ]  # a test's own


@every_page
def test_every_lab_and_benchmark_command_in_the_docs_exists(page):
    verbs = (ROOT / "lab/__main__.py").read_text()
    benches = (ROOT / "script/bench").read_text()
    text = code(page)
    assert [one for one in re.findall(r"script/lab ([a-z]+)", text) if f'"{one}"' not in verbs] == []
    assert [one for one in re.findall(r"script/bench ([a-z]+)", text) if f"script/bench {one}" not in benches] == []


@every_page
def test_every_setting_assigned_in_the_docs_exists(page):
    """A name that is not ours is a daemon's own option, which a template sets."""
    text = code(page)
    templates = "\n".join(path.read_text() for path in ROOT.glob("templates/**/*.j2"))
    given = re.findall(r"--data (\w+)=", text)
    written = re.findall(r"^(?:echo ')?([a-z]+(?:_[a-z]+)+) = ", text, re.MULTILINE)
    assert sorted(name for name in {*given, *written} if not hasattr(Settings, name) and name not in templates) == []


def sentences() -> Iterator[str]:
    """Return every text of the code; what is put into one is a "…"."""
    for path in [*ROOT.glob("src/**/*.py"), *ROOT.glob("tasks/*.py")]:
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.JoinedStr):
                yield "".join(str(one.value) if isinstance(one, ast.Constant) else "…" for one in node.values)
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield re.sub(r"\{\w*\}", "…", node.value)


def test_every_error_message_in_the_docs_exists_in_the_code():
    said = "\n".join(sentences())
    rows = re.findall(r"^\| (`.+?) \| ", ERRORS.read_text(), re.MULTILINE)
    messages = [message for row in rows for message in re.findall(r"`([^`]+)`", row)]
    assert len(messages) > 100
    parts = [part.strip(" :,.()'") for message in messages for part in message.split("…")]
    assert [part for part in parts if part not in said] == []


def test_readme_has_at_most_110_lines():
    assert len(START.read_text().splitlines()) <= 110


def test_changelog_starts_with_the_current_version():
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    changes = (ROOT / "CHANGELOG.md").read_text()
    assert re.search(r"^## (.+)$", changes, re.MULTILINE)[1] == version


def test_every_accepted_difference_from_a_single_server_is_documented():
    rows = re.findall(r"^\| (.+?) \| ", (ROOT / "docs/single-server.md").read_text(), re.MULTILINE)
    assert [name for name in RULES if name not in rows] == []
