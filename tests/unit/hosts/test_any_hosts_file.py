"""Property tests for /etc/hosts: foreign lines are preserved, and the managed block appears once."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import FactProcessError

from webha.hosts import operations
from webha.hosts.decisions import (
    BEGIN_MARKER,
    CLOUD_INIT_PLACEHOLDERS,
    DISABLED_LINE_PREFIX,
    END_MARKER,
    add_node_entries,
    remove_node_entries,
)
from webha.hosts.facts import HostsFiles

from ..stubs import execute, execute_operation
from .test_hosts import BLOCK, NODES

limit_examples = settings(max_examples=150, deadline=None)
LINES = st.sampled_from(
    [
        *(
            "127.0.0.1 localhost",
            "127.0.1.1 nodoha",
            "127.0.1.1\tx nodoha2 # mine",
            "10.9.9.9 printer",
            "::1 nodoha",
            "",
            " ",
            "\t",
        ),
        *(
            "# webha hides: 127.0.1.1 nodoha",
            f"{DISABLED_LINE_PREFIX}x",
            BEGIN_MARKER,
            END_MARKER,
            f" {BEGIN_MARKER}",
            f"{END_MARKER}.",
            "127.0.1.1 {{fqdn}} {{hostname}}",
        ),
        *(
            "10.0.0.133 nodoha.gonzalonazareno.com nodoha",
            "127.0.1.1 nodoha\r",
            "# a\x0bb\x0cc\x1cd\x85e\u2028f",
            "# Jos\xe9",
            "#",
        ),
    ]
)
TEXTS = st.lists(LINES | st.text(max_size=6).filter(lambda text: "\n" not in text)).map(
    lambda lines: "".join(f"{line}\n" for line in lines)
)


def list_foreign_lines(text):
    """Return the lines outside complete managed blocks, with commented-out loopback lines restored."""
    kept, block = [], None
    for line in text.split("\n"):
        if line == BEGIN_MARKER:
            kept += block or []
            block = []
        elif line == END_MARKER and block is not None:
            block = None
        elif block is not None:
            block.append(line)
        else:
            kept.append(line)
    return [line.removeprefix(DISABLED_LINE_PREFIX) for line in kept + (block or [])]


@limit_examples
@given(TEXTS)
@example("127.0.1.1 nodoha\x85\n")
@example(f"{BEGIN_MARKER}\n10.9.9.9 printer\n")
def test_editing_any_hosts_file_keeps_existing_lines_and_adds_the_block_of_node_entries_once(text):
    for placeholders in ((), CLOUD_INIT_PLACEHOLDERS):
        edited = add_node_entries(text, NODES, placeholders)
        assert list_foreign_lines(edited) == list_foreign_lines(text)
        lines = edited.split("\n")
        assert lines[-len(BLOCK) - 1 :] == [*BLOCK, ""]
        assert (lines.count(BEGIN_MARKER), lines.count(END_MARKER)) == (
            1,
            1 + sum(line == END_MARKER for line in list_foreign_lines(text)),
        )
        assert add_node_entries(edited, NODES, placeholders) == edited
        assert list_foreign_lines(remove_node_entries(edited)) == list_foreign_lines(text)
        assert BEGIN_MARKER not in remove_node_entries(edited).split("\n")


@limit_examples
@given(TEXTS)
def test_only_loopback_lines_with_a_node_name_are_commented_out_in_any_hosts_file(text):
    plain = remove_node_entries(text)
    node_names = {word for line in BLOCK[1:-1] for word in line.split()[1:]}
    for before, after in zip(plain.split("\n"), add_node_entries(text, NODES).split("\n"), strict=False):
        if after != before and after not in BLOCK:
            assert after == DISABLED_LINE_PREFIX + before
            assert before.split()[0].startswith("127.")
            assert node_names & set(before.split("#")[0].split()[1:])


def test_hosts_file_that_is_not_utf8_is_refused_instead_of_rewritten(tmp_path):
    (tmp_path / "hosts").write_bytes(b"127.0.0.1 localhost\n# Jos\xe9\n")
    command = HostsFiles().command().replace("/etc/hosts", str(tmp_path / "hosts"))
    result = execute(StringCommand(command))
    with pytest.raises(FactProcessError, match="iconv"):
        HostsFiles().process(result.stdout.splitlines())
    refused = execute_operation(operations.node_entries, NODES, facts={HostsFiles: None}).refused
    assert "iconv -f latin1 -t utf-8 /etc/hosts" in refused


def test_hosts_file_with_non_ascii_characters_is_read_unchanged(tmp_path):
    text = "127.0.0.1 localhost\n# José\u2028\x85 impresora\n"
    (tmp_path / "hosts").write_text(text)
    command = HostsFiles().command().replace("/etc/hosts", str(tmp_path / "hosts"))
    result = execute(StringCommand(command))
    assert HostsFiles().process(result.stdout.split("\n")).hosts == text
