"""The removal of a node is repeated until Pacemaker's controller has forgotten it."""

import os
import subprocess

import pytest

from webha.cluster.operations import _REMOVE_NODE_SCRIPT
from webha.ground import shell

from ..stubs import fake_program

# The controller ignores the first $MISSED requests.
CRM_NODE = """
if [ "$1" = --list ]; then
  echo "1 web1 member"; echo "12 web22 member"
  [ "$(wc -l < requests)" -gt "$MISSED" ] || echo "2 web2 lost"
else
  echo "$*" >> requests
fi
"""


@pytest.mark.parametrize("node", ["web2", "2"])
@pytest.mark.parametrize("missed", [0, 2])
def test_crm_node_remove_is_repeated_only_while_pacemaker_still_lists_the_node(tmp_path, node, missed):
    fake_program(tmp_path / "bin", "crm_node", CRM_NODE)
    environment = {"PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}", "MISSED": str(missed)}
    command = shell.build_script(_REMOVE_NODE_SCRIPT, node).get_raw_value()
    subprocess.run(["sh", "-c", command], cwd=tmp_path, env=environment, check=True)
    assert (tmp_path / "requests").read_text().splitlines() == [f"--force --remove {node}"] * (missed + 1)
