"""Prevent gevent from patching the standard library when the lab tests import pyinfra's command line.

The tests need real threads, each of which enters a node's network namespace. The pyinfra processes that they start use
gevent as usual.
"""

import subprocess
from importlib import import_module
from unittest.mock import patch


def prevent() -> None:
    """Import pyinfra's command line without patching the standard library."""
    # pyinfra imports gevent's Popen directly. Once used, it would reap every child, and all exit codes would read 0.
    import_module("gevent.subprocess").Popen = subprocess.Popen
    with patch("gevent.monkey.patch_all"):
        import_module("pyinfra_cli")
