"""The interpreter that glusterd's geo-replication helper gets."""

import subprocess

import pytest

from webha.ground.render import render

TEMPLATE_CALL = "-c /var/lib/glusterd/geo-replication/gsyncd_template.conf --config-set-rx remote-gsyncd x . ."


@pytest.mark.parametrize(
    ("arguments", "output"),
    [(TEMPLATE_CALL, ""), (TEMPLATE_CALL.replace("_template", ""), "ran\n"), ("--version", "ran\n")],
)
def test_gluster_gsyncd_wrapper_avoids_starting_python_only_for_calls_on_the_config_template(
    tmp_path, arguments, output
):
    (tmp_path / "gsyncd.py").write_text("print('ran')")
    command = ["sh", "-c", render("gluster/gsyncd-python.sh.j2"), "python", tmp_path / "gsyncd.py", *arguments.split()]
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout == output
