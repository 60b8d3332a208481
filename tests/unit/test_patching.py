"""What gevent is kept from in the tests' own processes."""

import subprocess
import sys

import gevent
from pyinfra.connectors.util import run_local_process

from .stubs import ROOT


def test_no_exit_code_is_lost_after_pyinfra_has_run_a_program():
    assert run_local_process("exit 2")[0] == 2
    with subprocess.Popen(["sh", "-c", "exit 3"], stdout=subprocess.PIPE) as child:
        child.stdout.read()
        gevent.sleep(0.05)
        assert child.wait() == 3


def test_the_labs_tests_have_real_threads_though_one_of_them_loads_pyinfra():
    asked = "import tests.lab.conftest, pyinfra_cli, gevent.monkey as m; print(m.is_anything_patched())"
    assert subprocess.check_output([sys.executable, "-c", asked], cwd=ROOT, text=True) == "False\n"
