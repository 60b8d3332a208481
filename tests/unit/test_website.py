"""script/docs builds the manual's website, and fails on a broken link."""

import re
import shutil
import subprocess
import sys
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest

from .stubs import ROOT
from .test_docs import PAGES, list_anchors


def build_website(checkout: Path) -> subprocess.CompletedProcess[str]:
    """Run script/docs in another folder, with the packages of this Python."""
    (checkout / "script").mkdir(exist_ok=True)
    for name in ("script/docs", "docs/conf.py", "docs/search-scorer.js"):
        shutil.copy(ROOT / name, checkout / name)
    (checkout / "script/setup").write_text("#!/bin/sh\n")
    (checkout / "script/setup").chmod(0o755)
    (checkout / ".venv").symlink_to(sys.prefix)
    return subprocess.run([checkout / "script/docs"], capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def website(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The website, built from a copy of the repository."""
    checkout = tmp_path_factory.mktemp("website")
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(command, cwd=ROOT, text=True).splitlines():
        if (ROOT / name).is_file():
            (checkout / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, checkout / name)
    result = build_website(checkout)
    assert result.returncode == 0, result.stderr
    return checkout / "build/docs/html"


def test_website_has_every_page_with_the_same_anchors_as_on_github(website):
    for page in PAGES:
        html = (website / page.relative_to(ROOT)).with_suffix(".html").read_text()
        assert list_anchors(page) - set(re.findall(r' id="([^"]+)"', html)) == set(), page


def test_website_navigation_has_the_groups_and_pages_of_the_table_of_contents(website):
    contents, html = (ROOT / "docs/README.md").read_text(), (website / "index.html").read_text()
    assert re.findall(r'"caption-text">(.+?)<', html) == re.findall(r"^## (.+)", contents, re.MULTILINE)
    listed = {(website / "docs" / name).resolve() for name in re.findall(r"\]\((.+?)\.md", contents)}
    assert listed <= {website / name for name in re.findall(r'"toctree-l1"><a [^>]*href="(.+?)\.html"', html)}


def test_website_contains_every_linked_file_and_loads_nothing_from_other_hosts(website):
    references = {
        (page.parent, tag, urlsplit(url))
        for page in website.rglob("*.html")
        for tag, url in re.findall(r'<(\w+) [^>]*?(?:href|src)="([^"#]+)', page.read_text())
    }
    assert {tag for _, tag, url in references if url.netloc} == {"a"}
    files = {folder / unquote(url.path) for folder, _, url in references if not url.netloc}
    assert [file for file in files if not file.is_file()] == []


def test_website_build_fails_and_names_each_broken_link(tmp_path):
    (tmp_path / "docs").mkdir()
    (tmp_path / "CHANGELOG.md").write_text("# Changes\n")
    (tmp_path / "docs/README.md").write_text("# The manual\n\n## Set up\n\n- [Install](no-entry.md): the first steps\n")
    (tmp_path / "README.md").write_text(
        "# Home\n\n[a](no-page.md) [b](CHANGELOG.md#no-anchor) [c](#no-section) [d](no-file.py) ![e](no-image.png)\n"
    )
    result = build_website(tmp_path)
    assert result.returncode == 1
    reported = set(re.findall(r"WARNING: .*\bno-(\w+)", result.stderr))
    assert reported == {"entry", "page", "anchor", "section", "file", "image"}
