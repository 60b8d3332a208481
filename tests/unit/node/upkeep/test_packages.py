"""apt is asked what it would do before a node leaves service, and its answer is read to the end."""

from types import SimpleNamespace

import pytest

from webha_node.upkeep import packages
from webha_node.upkeep.values import UpkeepError

SIMULATED = """\
Remv php8.2-cli [8.2.29]
Remv php8.2-soap [8.2.29]
Inst base-files [12.4+deb12u12] (13.8 Debian:13.0/stable [amd64])
Inst php8.4-cli (8.4.11 Debian:13.0/stable [amd64])
"""
FETCHED = "Need to get 757 MB of archives.\nAfter this operation, {} of additional disk space will be used.\n"


@pytest.fixture
def apt(monkeypatch):
    """What each program says, by its last word; ``asked``: what was asked."""
    there = SimpleNamespace(asked=[], simulated=SIMULATED.replace("-soap", "-cli"), said="", states="", answers=[])

    def run(*words, **_):
        there.asked.append(words)
        if there.answers:
            return there.answers.pop(0)
        said = there.states if words[0] == "dpkg-query" else there.simulated if "-s" in words else there.said
        return SimpleNamespace(returncode=0, stdout=said, stderr="")

    monkeypatch.setattr(packages, "run", run)
    monkeypatch.setattr(packages, "disk_usage", lambda _: SimpleNamespace(free=3000 << 20))
    monkeypatch.setattr(packages.time, "sleep", lambda _: None)
    return there


def test_release_upgrade_downloads_packages_without_installing_them_if_they_fit_on_the_disk(apt):
    apt.said = FETCHED.format("343 MB")
    packages.download_release_upgrade()
    assert "--download-only" in apt.asked[-1]


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"simulated": SIMULATED}, "would remove php8.2-soap, and nothing takes their place"),
        ({"simulated": "Remv mariadb-server [10.11]\n"}, "would remove mariadb-server"),
        ({"said": FETCHED.format("2,839 MB")}, "the packages need 2707 MB more below /usr, where 3000 MB are free"),
    ],
)
def test_release_upgrade_is_refused_if_it_would_remove_needed_packages_or_fill_the_disk(apt, change, words):
    vars(apt).update(change)
    with pytest.raises(UpkeepError, match=words):
        packages.download_release_upgrade()


@pytest.mark.parametrize(
    ("states", "cut"),
    [
        ("ii  bash\nrc  bash\nhi  bash\n", False),
        ("ii  bash\niU  bash\n", True),
        ("iF  bash\n", True),
        ("iHR bash\n", True),
        ("it  bash\n", True),
    ],
)
def test_only_half_installed_dpkg_states_count_as_an_unfinished_install(apt, states, cut):
    apt.states = states
    assert packages.has_unfinished_install() is cut


def test_apt_is_retried_while_locked_and_its_error_names_the_failed_packages(apt):
    locked = SimpleNamespace(returncode=100, stdout="", stderr="E: Could not get lock /var/lib/apt/lists/lock.")
    left = "dpkg: error\nErrors were encountered while processing:\n grub-pc\n shim\n"
    broken = SimpleNamespace(
        returncode=100, stdout=left, stderr="E: Sub-process /usr/bin/dpkg returned an error code (1)"
    )
    apt.answers = [locked, locked, broken]
    with pytest.raises(UpkeepError, match=r"'apt-get update' failed at grub-pc, shim: E: Sub-process"):
        packages.refresh_lists()
    assert len(apt.asked) == 3
