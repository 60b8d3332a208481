"""Generator of group_data/all.py and docs/data.md: ``python -m tests.data_reference``.

group_data/all.py is generated from the settings classes, including their comments. The tables in docs/data.md are then
generated from group_data/all.py.
"""

import ast
import re
import sys
import tokenize
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from io import StringIO
from pathlib import Path
from textwrap import dedent

from webha.settings.names import get_preferred_name

ROOT = Path(__file__).parents[1]
SETTINGS_MODULES = [ROOT / f"src/webha/settings/{name}.py" for name in ("machines", "services", "site")]
GROUP_DATA_FILE = ROOT / "group_data/all.py"
REFERENCE_PAGE = ROOT / "docs/data.md"

_SECTION_HEADER_PATTERN = re.compile(r"# --- (.+?) -+$")
_GROUP_DATA_INTRO = '''\
"""All settings with their defaults.

Each default is the how-to's value, or a safer one that is listed in docs/deviations.md. The comment above a setting
explains it. Set your own values here.

To change a default, its description or its limits, edit src/webha/settings. Then regenerate this file and
docs/data.md: python -m tests.data_reference
"""

from os import environ as _environ

# Secrets are not stored here. webha.secrets.credentials generates them once in secrets/ (mode 0600, ignored by git),
# or reads them from the environment (WEBHA_DRUPAL_DB_PASSWORD, WEBHA_DRUPAL_ADMIN_PASSWORD, WEBHA_DRUPAL_HASH_SALT).
'''
_PAGE_INTRO = """\
# Settings

```sh
nano group_data/all.py                  # one `key = value` line per setting; omitted settings use their default
pyinfra inventory.py deploy.py          # shows the changes and asks for confirmation
```

To set a value for one run, use `--data key=value`. Never pass a secret that way, because it would show in the process
list. To set a value for one node, use `inventory.py`. `None` (`null` on the command line) means "not set", unless the
setting's description says otherwise. For the effect on a running cluster, see [Change a setting](#change-a-setting).
"The how-to" is [the guide that this package implements](deviations.md). Numbers such as §2.1 refer to its sections.
The active node is the node that currently serves the site, and the other nodes are passive.
The control machine is the machine that you deploy from. A run is one execution of `webha` or pyinfra.

The tables are generated from `src/webha/settings` by `python -m tests.data_reference`. Do not edit them by hand.
"""
HANDWRITTEN_MARKER = "<!-- from here on written by hand -->\n"


@dataclass(frozen=True)
class Setting:
    """A setting's name, the source text of its default, and the description from its comments."""

    key: str
    default: str
    meaning: str


@dataclass(frozen=True)
class Section:
    """The title, introduction and settings under one header of group_data/all.py."""

    title: str
    text: str
    data: tuple[Setting, ...]


def convert_class_to_assignments(source: str) -> str:
    """Return the fields of a settings class as top-level assignments without type annotations."""
    fields = dedent(source.partition("# fmt: off\n")[2]).replace(" environ.", " _environ.")
    return re.sub(r"^(\w+): .+? = ", r"\1 = ", fields, flags=re.MULTILINE)


def render_group_data() -> str:
    """Return the text of group_data/all.py."""
    assignments = [convert_class_to_assignments(path.read_text()) for path in SETTINGS_MODULES]
    return "\n".join([_GROUP_DATA_INTRO, *assignments])


def parse_comments(source: str) -> dict[int, tuple[bool, str]]:
    """Return the comments in ``source`` by line number, without linter and formatter directives.

    Each value is a pair: True if the comment has its line to itself, and the comment's text.
    """
    return {
        token.start[0]: (not token.line[: token.start[1]].strip(), token.string.removeprefix("#").strip())
        for token in tokenize.generate_tokens(StringIO(source).readline)
        if token.type == tokenize.COMMENT and not re.match(r"# (noqa|fmt):", token.string)
    }


def get_comment_above(line: int, comments: Mapping[int, tuple[bool, str]]) -> str:
    """Return the text of the comment block that ends directly above ``line``."""
    first = line
    while comments.get(first - 1, (False, ""))[0] and not comments[first - 1][1].startswith("---"):
        first -= 1
    return " ".join(comments[number][1] for number in range(first, line))


def parse_sections(source: str) -> Iterator[Section]:
    """Yield the sections of a group_data file in order."""
    lines, comments = source.splitlines(), parse_comments(source)
    assignments = [node for node in ast.parse(source).body if isinstance(node, ast.Assign)]
    headers = [
        (number, match[1]) for number, line in enumerate(lines, 1) if (match := _SECTION_HEADER_PATTERN.match(line))
    ]
    ends = [number for number, _ in headers[1:]] + [len(lines) + 1]
    for (begin, title), end in zip(headers, ends, strict=True):
        in_section = [node for node in assignments if begin < node.lineno < end]
        # A comment directly below the header introduces the section if a blank line follows it. Otherwise it
        # describes the first setting.
        after = next(number for number in range(begin + 1, end + 1) if not comments.get(number, (False, ""))[0])
        text = get_comment_above(after, comments) if not lines[after - 1] else ""
        yield Section(title, text, tuple(parse_setting(node, source, comments) for node in in_section))


def parse_setting(assignment: ast.Assign, source: str, comments: Mapping[int, tuple[bool, str]]) -> Setting:
    """Return the setting that an assignment defines, described by the comments above it and on its line."""
    (target,) = assignment.targets
    parts = [get_comment_above(assignment.lineno, comments), comments.get(assignment.lineno, (False, ""))[1]]
    meaning = "; ".join(part for part in parts if part)
    default = (ast.get_source_segment(source, assignment.value) or "").removeprefix("_")
    if "\n" in default:  # keep whole lines: the formatter also obeys directives in a page's code blocks
        default = "\n".join(source.splitlines()[assignment.lineno - 1 : assignment.end_lineno]).partition(" = ")[2]
    return Setting(ast.unparse(target), default, meaning)


def convert_comment_to_markdown(text: str) -> str:
    """Return a comment as Markdown for a table cell, with docs/ paths as links and names as code."""
    text = re.sub(r"([|*<])", r"\\\1", text).removesuffix(".")
    text = re.sub(r"\bdocs/([\w./-]+\.md)", r"[\1](\1)", text)
    return re.sub(r"(?<![\w/`\[(])([a-z]+(?:_[a-z]+)+|failovers|tasks/\w+\.py)(?![\w/])", r"`\1`", text)


def is_too_long(setting: Setting) -> bool:
    """Return True if the page leaves the setting's default to ``webha settings``."""
    return setting.default.count("\n") > 15


def render_table(settings: Sequence[Setting]) -> str:
    """Return a Markdown table of the settings. A multi-line default is shown as "below"."""
    rows = []
    for setting in settings:
        default = "below" if "\n" in setting.default else f"`{setting.default}`"
        if is_too_long(setting):
            default = f"see `webha settings {setting.key}`"
        names = " or ".join(f"`{name}`" for name in dict.fromkeys((get_preferred_name(setting.key), setting.key)))
        rows.append(f"| {names} | {default} | {convert_comment_to_markdown(setting.meaning)} |")
    return "\n".join(["| key | default | meaning |", "|---|---|---|", *rows]) + "\n"


def render_reference_page(source: str) -> str:
    """Return the generated part of docs/data.md, which ends before ``HANDWRITTEN_MARKER``."""
    parts = [_PAGE_INTRO]
    for section in parse_sections(source):
        parts.append(f"## {section.title[0].upper()}{section.title[1:]}\n")
        parts += [f"{convert_comment_to_markdown(section.text)}.\n"] if section.text else []
        parts.append(render_table(section.data))
        multi_line = [setting for setting in section.data if "\n" in setting.default and not is_too_long(setting)]
        parts += [f"```python\n{setting.key} = {setting.default}\n```\n" for setting in multi_line]
    return "\n".join(parts)


def main() -> int:
    """Regenerate group_data/all.py and docs/data.md, keeping the page's handwritten part."""
    GROUP_DATA_FILE.write_text(render_group_data())
    handwritten = "".join(REFERENCE_PAGE.read_text().partition(HANDWRITTEN_MARKER)[1:])
    REFERENCE_PAGE.write_text(render_reference_page(GROUP_DATA_FILE.read_text()) + "\n" + handwritten)
    return 0


if __name__ == "__main__":
    sys.exit(main())
