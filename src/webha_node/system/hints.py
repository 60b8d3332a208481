"""Complete command lines for messages. They are in pyinfra's form, which ``webha`` translates."""

import shlex


def format_task_hint(task: str, **options: str) -> str:
    """Return a task's file with a ``--data`` option for each of the ``options`` that is not empty."""
    assignments = [f"--data {key}={_quote_value(value)}" for key, value in options.items() if value]
    return " ".join([f"tasks/{task}.py", *assignments])


def _quote_value(value: str) -> str:
    """Quote a value for the shell, also if its last character could be taken for the end of a sentence."""
    quoted = shlex.quote(value)
    return f"'{quoted}'" if quoted.endswith((".", ",", ":")) else quoted
