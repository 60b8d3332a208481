"""A lab test that declares no cluster state depends on the previous test, and fails when it runs alone."""

import re

from ..stubs import ROOT

# These files set up their own lab or cloud.
FILES_WITHOUT_STATE = {
    "test_lab.py",
    "test_lab_saves.py",
    "test_lab_variants.py",
    "test_cloud.py",
    "test_cloud_deploy.py",
    "test_cloud_errors.py",
    "test_package_upgrade.py",
    "test_released_points.py",
}


def test_every_integration_test_file_declares_the_cluster_state_it_needs():
    files = (ROOT / "tests/lab").glob("test_*.py")
    assert {
        path.name for path in files if not re.search(r"pytest\.mark\.needs\(", path.read_text())
    } == FILES_WITHOUT_STATE
