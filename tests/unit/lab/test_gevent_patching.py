"""What gevent is kept from in the process of the lab's tests."""

import subprocess
import sys

from ..stubs import ROOT


def test_importing_pyinfra_in_the_lab_tests_does_not_let_gevent_patch_threads():
    asked = "import tests.lab.conftest, pyinfra_cli, gevent.monkey as m; print(m.is_anything_patched())"
    assert subprocess.check_output([sys.executable, "-c", asked], cwd=ROOT, text=True) == "False\n"
