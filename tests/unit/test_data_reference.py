"""Tests of the settings reference generator, and that its two generated files are up to date."""

import runpy

import pytest

from tests.data_reference import (
    GROUP_DATA_FILE,
    HANDWRITTEN_MARKER,
    REFERENCE_PAGE,
    Setting,
    convert_comment_to_markdown,
    parse_sections,
    render_group_data,
    render_reference_page,
    render_section,
)

SAMPLE = '''\
"""A file of data."""

# Not of any key.

# --- the first ---------------
# Of all of them, in
# two lines.

a = 1  # of a
# Above b,
# twice.
b = "x#y"
c = _environ.get("C")  # noqa: S104 (the linter's)

# --- the second ---------------
# Above d.
d = {  # behind d
    # inside
    "e": 1,
}
e = [
    "f",
]  # fmt: skip
'''


def test_generated_group_data_file_is_up_to_date():
    assert GROUP_DATA_FILE.read_text() == render_group_data(), "run: python -m tests.data_reference"


def test_settings_reference_page_is_up_to_date():
    generated = REFERENCE_PAGE.read_text().partition(HANDWRITTEN_MARKER)[0]
    expected = render_reference_page(GROUP_DATA_FILE.read_text()) + "\n"
    assert generated == expected, "run: python -m tests.data_reference"


def test_every_setting_is_listed_in_order_with_a_description():
    data = [setting for section in parse_sections(GROUP_DATA_FILE.read_text()) for setting in section.data]
    keys = [key for key in runpy.run_path(str(GROUP_DATA_FILE)) if not key.startswith("_")]
    assert [setting.key for setting in data] == keys
    assert [setting.key for setting in data if not setting.meaning] == []


def test_setting_description_joins_the_comment_above_and_the_trailing_comment():
    first, second = parse_sections(SAMPLE)
    assert (first.title, first.text) == ("the first", "Of all of them, in two lines.")
    assert first.data == (
        Setting("a", "1", "of a"),
        Setting("b", '"x#y"', "Above b, twice."),
        Setting("c", 'environ.get("C")', ""),
    )
    assert (second.title, second.text) == ("the second", "")
    assert [(setting.key, setting.meaning) for setting in second.data] == [("d", "Above d.; behind d"), ("e", "")]


def test_settings_reference_shows_a_multi_line_default_below_the_table():
    page = "\n".join(part for section in parse_sections(SAMPLE) for part in render_section("#", section.data))
    assert "| `d` | below | Above d.; behind d |" in page
    assert '```python\nd = {  # behind d\n    # inside\n    "e": 1,\n}\n```' in page


@pytest.mark.parametrize(
    ("comment", "text"),
    [
        ("see docs/decisions/0009-x.md; y.", "see [decisions/0009-x.md](decisions/0009-x.md); y"),
        ("evs.* | <b>", r"evs.\* \| \<b>"),
        ("beside gluster_options and tasks/reset.py", "beside `gluster_options` and `tasks/reset.py`"),
        ("in secrets/drupal_admin_password", "in secrets/drupal_admin_password"),
    ],
)
def test_setting_comment_is_converted_to_markdown(comment, text):
    assert convert_comment_to_markdown(comment) == text
