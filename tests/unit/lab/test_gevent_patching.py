"""gevent must not patch the standard library in the process that runs the lab tests."""

import subprocess
import sys

from ..stubs import ROOT


def test_importing_pyinfra_in_the_integration_tests_does_not_trigger_gevent_monkey_patching():
    program = "import tests.lab.conftest, pyinfra_cli, gevent.monkey as m; print(m.is_anything_patched())"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True) == "False\n"
