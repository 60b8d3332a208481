"""The ``webha`` command, a thin front for the tasks that pyinfra runs."""
