"""Importing pyinfra's command line makes gevent replace much of the standard library. In pytest's own process it must not.

The nodes' programs have real threads, and so must the lab's tests, whose threads enter a node's network namespace each.
And gevent copies pytest's memory map for each program that it starts. Tests that start the pyinfra command have it as users do.
"""

import subprocess
from importlib import import_module
from unittest.mock import patch


def prevent() -> None:
    """Import it, and leave the standard library as it is."""
    # pyinfra asks for gevent's by name. After one use that would collect every child, and each exit code would read 0.
    import_module("gevent.subprocess").Popen = subprocess.Popen
    with patch("gevent.monkey.patch_all"):
        import_module("pyinfra_cli")
