"""A CIB change never overwrites a change that someone else has just made."""

import os

import pytest

from webha.cluster import operations as cluster
from webha.cluster.cib import Colocation, DesiredCib, parse_live_cib
from webha.cluster.facts import LiveCib

from ..captured_facts import CONVERGED, read_capture
from ..stubs import execute, execute_operation, fake_program

# A fake cibadmin, whose patch is the complete new text. A patch for another CIB version exits with 103.
CIBADMIN = """case "$*" in
  --query) cat {0}/cib;;
  "--replace --scope configuration --xml-file "*) [ -n "$CIB_file" ] || exit 1; cp "$5" "$CIB_file";;
  "--patch --xml-file "*) echo >> {0}/tries; [ $(wc -l < {0}/tries) -gt {1} ] || exit {2}; cp "$3" {0}/sent;;
esac"""


@pytest.fixture
def patch_cib(tmp_path):
    """Return a function that patches a captured CIB, whose epoch has advanced by ``drift`` since it was read."""

    def run_patch(suite, drift=0, refusals=0, code=103):
        cib = read_capture(suite, "cib").split("\n", 1)[1].rsplit("@@webha-end", 1)[0].strip()
        live = parse_live_cib(cib)
        epoch = int(live.version.split(".")[1])
        (tmp_path / "cib").write_text(cib.replace(f' epoch="{epoch}"', f' epoch="{epoch + drift}"', 1))
        fake_program(tmp_path, "cibadmin", CIBADMIN.format(tmp_path, refusals, code))
        fake_program(tmp_path, "crm_diff", 'cat "$4"; exit 1')
        fake_program(tmp_path, "sleep", "true")
        desired = DesiredCib(constraints=(Colocation("new", "a", "b"),))
        (command,) = execute_operation(cluster.cib_objects, desired, facts={LiveCib: live}).commands
        return execute(command, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})

    return run_patch


@pytest.mark.parametrize("suite", CONVERGED)
def test_cib_change_is_sent_as_a_patch_if_the_cib_version_is_unchanged(tmp_path, patch_cib, suite):
    assert patch_cib(suite).returncode == 0
    assert 'id="new"' in (tmp_path / "sent").read_text()


@pytest.mark.parametrize("suite", CONVERGED)
def test_cib_patch_is_not_sent_if_the_configuration_changed_after_it_was_read(tmp_path, patch_cib, suite):
    result = patch_cib(suite, drift=1)
    assert result.returncode == 1
    assert "changed while it was read" in result.stderr
    assert not (tmp_path / "tries").exists()


def test_cib_patch_is_retried_if_only_the_cluster_status_changed_in_between(tmp_path, patch_cib):
    assert patch_cib("trixie", refusals=3).returncode == 0
    assert (tmp_path / "sent").exists()


@pytest.mark.parametrize(
    ("code", "tries"), [(103, 10), (78, 1)], ids=["another version each time", "refused for what it is"]
)
def test_rejected_cib_patch_is_reported_and_retried_only_for_version_conflicts(tmp_path, patch_cib, code, tries):
    result = patch_cib("trixie", refusals=99, code=code)
    assert result.returncode == 1
    assert "did not take the configuration" in result.stderr
    assert len((tmp_path / "tries").read_text().splitlines()) == tries
