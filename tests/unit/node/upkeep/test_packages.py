"""apt's upgrade is simulated and checked before a node leaves service."""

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
DOWNLOAD_SUMMARY = "Need to get 757 MB of archives.\nAfter this operation, {} of additional disk space will be used.\n"


@pytest.fixture
def apt(monkeypatch):
    """Fake the output of apt-get and dpkg-query; ``calls`` records their command lines."""
    state = SimpleNamespace(calls=[], simulated=SIMULATED.replace("-soap", "-cli"), output="", states="", answers=[])

    def run(*argv, **_):
        state.calls.append(argv)
        if state.answers:
            return state.answers.pop(0)
        output = state.states if argv[0] == "dpkg-query" else state.simulated if "-s" in argv else state.output
        return SimpleNamespace(returncode=0, stdout=output, stderr="")

    monkeypatch.setattr(packages, "run", run)
    monkeypatch.setattr(packages, "disk_usage", lambda _: SimpleNamespace(free=3000 << 20))
    monkeypatch.setattr(packages.time, "sleep", lambda _: None)
    return state


def test_debian_upgrade_downloads_packages_in_advance_if_they_fit_on_the_disk(apt):
    apt.output = DOWNLOAD_SUMMARY.format("343 MB")
    packages.download_release_upgrade()
    assert "--download-only" in apt.calls[-1]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"simulated": SIMULATED}, "would remove php8.2-soap, and nothing takes their place"),
        ({"simulated": "Remv mariadb-server [10.11]\n"}, "would remove mariadb-server"),
        (
            {"output": DOWNLOAD_SUMMARY.format("2,839 MB")},
            "the packages need 2707 MB more below /usr, where 3000 MB are free",
        ),
    ],
)
def test_debian_upgrade_is_refused_if_it_would_remove_needed_packages_or_fill_the_disk(apt, change, message):
    vars(apt).update(change)
    with pytest.raises(UpkeepError, match=message):
        packages.download_release_upgrade()


@pytest.mark.parametrize(
    ("states", "is_unfinished"),
    [
        ("ii  bash\nrc  bash\nhi  bash\n", False),
        ("ii  bash\niU  bash\n", True),
        ("iF  bash\n", True),
        ("iHR bash\n", True),
        ("it  bash\n", True),
    ],
)
def test_only_half_installed_dpkg_states_count_as_an_unfinished_install(apt, states, is_unfinished):
    apt.states = states
    assert packages.has_unfinished_install() is is_unfinished


def test_apt_is_retried_while_locked_and_its_error_names_the_failed_packages(apt):
    locked = SimpleNamespace(returncode=100, stdout="", stderr="E: Could not get lock /var/lib/apt/lists/lock.")
    dpkg_errors = "dpkg: error\nErrors were encountered while processing:\n grub-pc\n shim\n"
    broken = SimpleNamespace(
        returncode=100, stdout=dpkg_errors, stderr="E: Sub-process /usr/bin/dpkg returned an error code (1)"
    )
    apt.answers = [locked, locked, broken]
    with pytest.raises(UpkeepError, match=r"'apt-get update' failed at grub-pc, shim: E: Sub-process"):
        packages.refresh_lists()
    assert len(apt.calls) == 3
