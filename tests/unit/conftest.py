"""Import pyinfra's command line first, because it must patch the standard library (gevent) before ssl is imported.

Hypothesis draws a few examples, the same on every run. A test that needs more sets its own number.
"""

import gc
import os
import sys
from types import SimpleNamespace
from unittest.mock import patch

import pyinfra_cli  # noqa: F401
import pytest
from gevent import monkey, sleep
from hypothesis import settings

from tests import history
from tests.unit import host_files
from tests.unit.publisher import private_cache, publisher  # noqa: F401 (fixtures)
from webha.run import summary
from webha.secrets import credentials
from webha_node.site import local_releases
from webha_node.system import progress, threads

settings.register_profile("unit", derandomize=True, max_examples=40, database=None, deadline=None)
settings.load_profile("unit")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(history.Recorder(config.rootpath / "tests/unit", history.get_module_name))
    sys.addaudithook(host_files.refuse_host_change)


def pytest_collection_finish() -> None:
    """Exempt the collected modules and tests from garbage collection, because they live until the end."""
    gc.freeze()


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish() -> None:
    """Undo gevent's deferred os.close, or pytest runs out of descriptors while it removes old temporary folders."""
    os.close = monkey.get_original("os", "close")


@pytest.fixture(scope="session", autouse=True)
def _discard_final_notes():
    """Discard the runs' final notes, such as "Drupal is INSECURE", so that they are not printed at exit."""
    with patch.object(summary, "atexit", SimpleNamespace(register=lambda _: None)):
        yield


@pytest.fixture(scope="module", autouse=True)
def _close_deferred_descriptors():
    """Let gevent's loop close what earlier modules have left, because select() takes no descriptor above 1023."""
    sleep(0.001)


@pytest.fixture(scope="module", autouse=True)
def _watch_host_files():
    yield from host_files.watch_host_files()


@pytest.fixture(scope="session", autouse=True)
def _isolate_progress_files(tmp_path_factory):
    """On a slow machine, any of a node's jobs can take long enough to report its progress."""
    folder = tmp_path_factory.mktemp("progress")
    with (
        patch.multiple(progress, COMMAND_PROGRESS_FILE=folder / "command", SERVICE_PROGRESS_FILE=folder / "service"),
        patch.object(local_releases, "PROGRESS_FILE", folder / "release"),
    ):
        yield


@pytest.fixture
def isolated_lab_state(tmp_path_factory, monkeypatch):
    """Hide the state of a lab that is running on this machine, which only root can read."""
    run_dir = tmp_path_factory.mktemp("lab-state")
    monkeypatch.setattr("lab.access.CLOUDS_YAML", run_dir / "clouds.yaml")
    monkeypatch.setattr("lab.bmc.DIRECTORY", run_dir / "bmc")
    monkeypatch.setattr("lab.variant.VARIANT_FILE", run_dir / "variant")
    monkeypatch.setattr("lab.layout.RUN_DIR", run_dir)


@pytest.fixture(autouse=True)
def _forget_deployed_secrets():
    yield
    credentials.DEPLOYED.clear()


@pytest.fixture(scope="session", autouse=True)
def _share_descriptors():
    """Under gevent, an isolated thread is a greenlet, and would close the descriptors of the whole test run."""
    with patch.object(threads, "_LIBC", SimpleNamespace(close_range=lambda *_: 0)):
        yield
