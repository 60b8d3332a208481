"""The exit codes of the ``webha`` command. Click itself exits with 2 for a wrong command line."""

SUCCESS, FAILED, REFUSED, INTERRUPTED = 0, 1, 3, 130
