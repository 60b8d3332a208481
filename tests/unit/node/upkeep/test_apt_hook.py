"""apt's hook before dpkg blocks an unattended-upgrade outside the node's turn, and nothing else."""

import os
import re
import subprocess

import pytest

from webha.ground.render import render
from webha_node.upkeep import apt_hook

from ...stubs import fake_program


@pytest.fixture
def run_hook(tmp_path, monkeypatch):
    """Return a function that runs the hook, given its program's exit status and whether unattended-upgrade runs."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def run(status, *, upgrade=True, archive="/bin/sh"):
        fake_program(tmp_path, "pgrep", f"exit {0 if upgrade else 1}")
        text = render(
            "vip/apt.conf.j2",
            archive=archive,
            is_daily=True,
            program=f"sh -c 'exit {status}'",
            refused=apt_hook.NO_TURN_EXIT_STATUS,
        )
        return subprocess.run(["sh", "-c", re.search(r'\{ "(.*)"; \};', text)[1]], check=False).returncode

    return run


def test_apt_hook_blocks_an_unattended_upgrade_only_if_it_is_not_this_nodes_turn_to_upgrade(run_hook):
    assert run_hook(apt_hook.NO_TURN_EXIT_STATUS) != 0
    assert run_hook(0) == 0


@pytest.mark.parametrize("status", [1, 2, 64, 78])
def test_apt_hook_lets_apt_proceed_if_the_hooks_helper_program_is_broken_or_outdated(run_hook, status):
    assert run_hook(status) == 0


def test_apt_hook_lets_apt_proceed_outside_unattended_upgrades_or_if_its_helper_program_is_missing(run_hook):
    assert run_hook(apt_hook.NO_TURN_EXIT_STATUS, upgrade=False) == 0
    assert run_hook(apt_hook.NO_TURN_EXIT_STATUS, archive="/nonexistent") == 0


def test_apt_hook_finds_no_unattended_upgrade_among_the_ancestors_of_an_ordinary_process():
    assert apt_hook.find_unattended_upgrade_ancestor(os.getpid()) is None
