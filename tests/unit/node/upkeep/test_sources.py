"""apt's sources are rewritten for the next release; third-party sources are disabled and reported."""

import pytest

from webha_node.upkeep import sources

DEBIAN_URIS = ("http://mirror.example/debian", "mirror+file:/etc/apt/mirrors/debian.list")


def rewrite_sources(text, *, deb822=False):
    return sources.rewrite_sources_text(text, "bookworm", "trixie", DEBIAN_URIS, deb822=deb822)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("deb http://deb.debian.org/debian bookworm main\n", "deb http://deb.debian.org/debian trixie main\n"),
        (
            "deb [arch=amd64 signed-by=/x] http://mirror.example/debian/ bookworm-updates main contrib # mine",
            "deb [arch=amd64 signed-by=/x] http://mirror.example/debian/ trixie-updates main contrib # mine",
        ),
        (
            "deb-src http://security.debian.org/debian-security bookworm-security main\n",
            "deb-src http://security.debian.org/debian-security trixie-security main\n",
        ),
        (
            # Debian's cloud images; apt writes one slash
            "deb mirror+file:///etc/apt/mirrors/debian.list bookworm main\n",
            "deb mirror+file:///etc/apt/mirrors/debian.list trixie main\n",
        ),
        ("deb http://deb.debian.org/debian oldstable main\n", "deb http://deb.debian.org/debian trixie main\n"),
        ("# deb http://deb.debian.org/debian bookworm main\n", "# deb http://deb.debian.org/debian bookworm main\n"),
    ],
)
def test_debian_apt_source_lines_are_rewritten_to_the_next_release(before, after):
    assert rewrite_sources(before) == (after, [])
    assert rewrite_sources(after) == (after, [])


def test_debian_upgrade_comments_out_a_third_party_apt_source_and_a_rerun_changes_nothing():
    line = "deb https://packages.example/apt bookworm main\n"
    changed, disabled_uris = rewrite_sources(f"deb http://deb.debian.org/debian bookworm main\n{line}")
    assert changed == f"deb http://deb.debian.org/debian trixie main\n{sources.DISABLED_PREFIX}{line}"
    assert disabled_uris == ["https://packages.example/apt"]
    assert rewrite_sources(changed) == (changed, [])


STANZAS = """\
# Debian
Types: deb
URIs: http://mirror.example/debian/
Suites: bookworm
 bookworm-updates
Components: main

Types: deb
URIs: https://packages.example/apt
Suites: bookworm
Components: main
"""


def test_debian_upgrade_rewrites_official_deb822_sources_and_disables_third_party_ones():
    changed, disabled_uris = rewrite_sources(STANZAS, deb822=True)
    assert "Suites: trixie trixie-updates\nComponents: main\n\nEnabled: no\nTypes: deb\n" in changed
    assert changed.startswith("# Debian\nTypes: deb\nURIs: http://mirror.example/debian/\n")
    assert disabled_uris == ["https://packages.example/apt"]
    assert rewrite_sources(changed, deb822=True) == (changed, [])


def test_mariadb_apt_source_added_by_the_deploy_is_rewritten_to_the_next_debian_release():
    managed_source = (
        f"# {sources.MANAGED_MARKER}.\nTypes: deb\nURIs: https://deb.mariadb.org/11.8/debian\nSuites: bookworm\n"
        "Components: main\n"
    )
    assert rewrite_sources(managed_source, deb822=True) == (managed_source.replace("bookworm", "trixie"), [])


def test_rewritten_apt_source_files_can_be_restored_exactly(tmp_path, monkeypatch):
    monkeypatch.setattr(sources, "APT_DIR", tmp_path)
    monkeypatch.setattr(sources, "list_debian_archive_uris", lambda: set(DEBIAN_URIS))
    (tmp_path / "sources.list.d").mkdir()
    file = tmp_path / "sources.list.d/debian.sources"
    file.write_text(STANZAS)
    before, disabled_uris = sources.switch_sources("bookworm", "trixie")
    assert "trixie-updates" in file.read_text()
    assert disabled_uris == ["https://packages.example/apt"]
    sources.restore_sources(before)
    assert file.read_text() == STANZAS
