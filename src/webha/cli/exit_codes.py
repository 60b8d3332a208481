"""The exit codes of the ``webha`` command. Click itself exits with 2 for a wrong command line."""

SUCCESS, FAILED, REFUSED = 0, 1, 3  # an interrupted run exits with 130: see webha.run.outcome
