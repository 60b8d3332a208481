"""A test on real nodes that names no state runs on whatever the one before it has left, and fails alone."""

import re

from ..stubs import ROOT

# These make what they need themselves: a lab, or a cloud.
WITHOUT = {"test_lab.py", "test_lab_saves.py", "test_lab_variants.py", "test_cloud.py", "test_cloud_errors.py"}


def test_every_lab_test_file_declares_the_cluster_state_it_needs():
    files = (ROOT / "tests/lab").glob("test_*.py")
    assert {one.name for one in files if not re.search(r"pytest\.mark\.needs\(", one.read_text())} == WITHOUT
