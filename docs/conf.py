"""Sphinx's configuration for the manual's website, which script/docs builds.

The source folder is the whole repository, so that the pages' relative links are the same as on GitHub.
"""

import posixpath
import re
import shutil
from importlib import metadata

from sphinx.application import Sphinx

project = "pyinfra-webha"
release = metadata.version(project)
extensions = ["myst_parser"]
root_doc = "README"
include_patterns = ["*.md", "docs/**.md", "tasks/README.md"]
exclude_patterns = [".*", "build"]
suppress_warnings = ["toc.not_included"]  # tests/unit/test_docs.py finds the pages that nothing links to

# Render the pages as GitHub does.
myst_heading_anchors = 6
smartquotes = False
highlight_language = "none"

html_theme = "furo"
html_title = f"{project} {release}"
html_search_scorer = "docs/search-scorer.js"
html_copy_source = html_show_copyright = html_use_index = False


def render_toctree(entries: list[str], option: str) -> str:
    return "\n".join(["\n```{toctree}", ":hidden:", option, "", *entries, "```\n"])


def render_navigation(contents: str) -> str:
    """Return a toctree for each ``## Group`` of docs/README.md, with the pages of its bullets."""
    toctrees = [render_toctree(["All pages <docs/README>", "CHANGELOG"], "")]
    for group in contents.split("\n## ")[1:]:
        links = re.findall(r"^- \[(.+?)\]\((.+?)\)", group, re.MULTILINE)
        entries = [f"{title} <{posixpath.normpath(f'docs/{page}')}>" for title, page in links]
        toctrees.append(render_toctree(entries, f":caption: {group.splitlines()[0]}"))
    return "".join(toctrees)


def add_navigation(app: Sphinx, page: str, source: list[str]) -> None:
    """Append the toctrees while Sphinx reads a page. In the files, GitHub would show them as code."""
    if page == root_doc:
        source[0] += render_navigation((app.srcdir / "docs/README.md").read_text(encoding="utf-8"))


def copy_home_page(app: Sphinx, error: Exception | None) -> None:
    if error is None:
        shutil.copy(app.outdir / f"{root_doc}.html", app.outdir / "index.html")


def setup(app: Sphinx) -> None:
    app.connect("source-read", add_navigation)
    app.connect("build-finished", copy_home_page)
