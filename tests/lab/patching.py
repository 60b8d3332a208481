"""Importing pyinfra's command line makes gevent replace much of the standard library. In the lab's tests it must not.

They need real threads, which enter a node's network namespace each. The pyinfra command that they start has gevent as
users do.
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
