"""What gevent is kept from in the process of the lab's tests."""

import subprocess
import sys

from ..stubs import ROOT


def test_the_labs_tests_have_real_threads_though_one_of_them_loads_pyinfra():
    asked = "import tests.lab.conftest, pyinfra_cli, gevent.monkey as m; print(m.is_anything_patched())"
    assert subprocess.check_output([sys.executable, "-c", asked], cwd=ROOT, text=True) == "False\n"
