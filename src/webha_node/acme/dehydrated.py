"""Order a certificate with Debian's ACME client, dehydrated(1).

The client works in a temporary directory, so an interrupted order leaves nothing behind. Only its account is kept.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.system.commands import ENGLISH_LOCALE_ENV, run, wait_until

ORDER_TIMEOUT_SECONDS = 300
MAX_ERROR_LENGTH = 300
_ACCOUNT_ERRORS = ("accountDoesNotExist", "Account key is not valid", "Account is not valid")
_DETAIL_PATTERN = re.compile(r'"detail"(?::|\])\s*"((?:[^"\\]|\\.)+)"')


class OrderError(Exception):
    """An order failed; the message gives the CA's reason."""

    def __init__(self, message: str, output: str = "") -> None:
        super().__init__(message)
        self.output = output  # of dehydrated


def describe_ca_problem(directory: str) -> str:
    """Return why the CA cannot be reached, or an empty string. This request counts against no limit on orders."""
    result = run("curl", "-fsS", "-m", "15", "-o", "/dev/null", "--", directory, seconds=20)
    reason = result.stderr.partition("\n")[0].removeprefix("curl: ")
    return f"the CA at {directory} is not reachable: {reason}" if result.returncode else ""


def order_certificate(
    names: Sequence[str], directory: str, accounts_dir: Path, may_continue: Callable[[], bool]
) -> tuple[str, str]:
    """Return a new key and its certificate chain, as PEM texts.

    The order is aborted as soon as ``may_continue`` returns False. Raises OrderError or OSError.
    """
    with tempfile.TemporaryDirectory() as temp_dir:
        work_dir = Path(temp_dir)
        settings = {
            "CA": directory,
            "BASEDIR": work_dir,
            "ACCOUNTDIR": accounts_dir,
            "WELLKNOWN": CHALLENGE_DIR,
            "KEY_ALGO": "prime256v1",
            "CURL_OPTS": "--max-time 30",
        }
        config = "".join(f"{key}={shlex.quote(str(value))}\n" for key, value in settings.items())
        (work_dir / "config").write_text(config)
        try:
            _run_client(work_dir, ("--cron", "--alias", "site", "--domain", " ".join(names)), may_continue)
        except OrderError as error:
            if any(text in error.output for text in _ACCOUNT_ERRORS):
                shutil.rmtree(accounts_dir, ignore_errors=True)  # The next order registers again.
            raise
        return (work_dir / "certs/site/privkey.pem").read_text(), (work_dir / "certs/site/fullchain.pem").read_text()


def _run_client(work_dir: Path, arguments: Sequence[str], may_continue: Callable[[], bool]) -> None:
    with (work_dir / "log").open("w") as log:
        client = subprocess.Popen(
            ("dehydrated", "--config", str(work_dir / "config"), "--accept-terms", *arguments),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            env={**os.environ, **ENGLISH_LOCALE_ENV},
            start_new_session=True,
        )
    in_time = wait_until(lambda: client.poll() is not None or not may_continue(), ORDER_TIMEOUT_SECONDS, 0.2)
    if client.poll() is None:
        os.killpg(client.pid, signal.SIGKILL)
        client.wait()
        raise OrderError("the active node changed during the order" if in_time else "the CA did not answer in time")
    if client.returncode != 0:
        output = (work_dir / "log").read_text(errors="replace")
        print(output, flush=True)
        raise OrderError(summarize_failure(output), output)


def summarize_failure(output: str) -> str:
    """Return the CA's explanation from the client's output, or else the client's own last error."""
    lines = _DETAIL_PATTERN.findall(output) or re.findall(r"ERROR: (.+)", output) or ["dehydrated failed"]
    return str(lines[-1])[:MAX_ERROR_LENGTH]


def list_refused_names(output: str, names: Sequence[str]) -> list[str]:
    """Return the ``names`` that the CA refused, according to the client's output.

    The client stops at the first challenge that fails (dehydrated, sign_csr). If the CA refuses the order itself, by
    policy or for a CAA record, its explanation has the name.
    """
    if "Challenge is invalid" in output:
        mentioned = re.findall(r"Responding to challenge for (\S+)", output)[-1:]
    else:
        mentioned = re.findall(r"[\w-]+(?:\.[\w-]+)+", " ".join(_DETAIL_PATTERN.findall(output)))
    return [name for name in names if name in mentioned]
