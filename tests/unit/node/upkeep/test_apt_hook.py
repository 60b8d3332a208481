"""What apt runs before dpkg, as its own shell does: it stops an unattended-upgrade without its turn, and nobody
else.
"""

import os
import re
import subprocess

import pytest

from webha.ground.render import render
from webha_node.upkeep import apt_hook

from ...stubs import fake_program


@pytest.fixture
def hook(tmp_path, monkeypatch):
    """Run it where our program ends with a status, and an unattended-upgrade runs or not."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def run(status, *, upgrade=True, archive="/bin/sh"):
        fake_program(tmp_path, "pgrep", f"exit {0 if upgrade else 1}")
        text = render(
            "vip/apt.conf.j2", archive=archive, program=f"sh -c 'exit {status}'", refused=apt_hook.NO_TURN_EXIT_STATUS
        )
        return subprocess.run(["sh", "-c", re.search(r'\{ "(.*)"; \};', text)[1]], check=False).returncode

    return run


def test_only_an_upgrade_without_its_turn_is_stopped(hook):
    assert hook(apt_hook.NO_TURN_EXIT_STATUS) != 0
    assert hook(0) == 0


@pytest.mark.parametrize("status", [1, 2, 64, 78])
def test_a_program_that_is_broken_or_older_keeps_nobody_from_installing(hook, status):
    assert hook(status) == 0


def test_whoever_else_installs_is_not_asked(hook):
    assert hook(apt_hook.NO_TURN_EXIT_STATUS, upgrade=False) == 0
    assert hook(apt_hook.NO_TURN_EXIT_STATUS, archive="/nonexistent") == 0


def test_who_called_is_found_above_this_process():
    assert apt_hook.find_unattended_upgrade_ancestor(os.getpid()) is None
