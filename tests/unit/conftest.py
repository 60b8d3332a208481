"""pyinfra's command line patches the standard library (gevent): before anything that speaks TLS is imported.

Drawn examples are the same ones each time, and few: a test that needs more says so, with its reason.
"""

import gc

import pyinfra_cli  # noqa: F401
import pytest
from hypothesis import settings

from webha.run import summary

settings.register_profile("unit", derandomize=True, max_examples=40, database=None, deadline=None)
settings.load_profile("unit")


def pytest_collection_finish() -> None:
    """Modules and tests stay to the end: the garbage collector need not go through them again and again."""
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def _no_last_words():
    """What the tests' runs would say at their end is no result of the tests: "Drupal is INSECURE", say."""
    yield
    summary._notes.clear()
    summary._rows.clear()
