"""pyinfra's command line patches the standard library (gevent): before anything that speaks TLS is imported.

Drawn examples are the same ones each time, and few: a test that needs more says so, with its reason.
"""

from pathlib import Path

import pyinfra_cli  # noqa: F401
import pytest
from hypothesis import settings

from webha.run import ending

settings.register_profile("unit", derandomize=True, max_examples=40, database=None, deadline=None)
settings.load_profile("unit")
_FILES = sorted(Path(__file__).parent.rglob("test_*.py"))


@pytest.fixture(scope="session", autouse=True)
def _no_last_words():
    """What the tests' runs would say at their end is no result of the tests: "Drupal is INSECURE", say."""
    yield
    ending._said.clear()
    ending._rows.clear()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--half", type=int, choices=(0, 1), help="only every second file, from the first or the second one on"
    )


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Leave the other half's files unread: to collect them takes a tenth of the time."""
    half = config.getoption("--half")
    return True if half is not None and collection_path in _FILES[1 - half :: 2] else None
