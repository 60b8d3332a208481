"""The inspection's findings. tests/lab/test_status.py causes the faults on a real node."""

import time

import pytest

from webha.settings.schema import Settings
from webha.status import inspection as files
from webha_node.monitor import inspection, inspector

from ...stubs import ROOT


@pytest.mark.parametrize("last_result", [True, False])
@pytest.mark.parametrize("condition", [lambda: time.sleep(5), (ROOT / "missing").read_text], ids=["hangs", "fails"])
def test_check_that_cannot_tell_keeps_its_last_result(monkeypatch, condition, last_result):
    monkeypatch.setattr(inspector, "CHECK_SECONDS", 0.1)
    assert inspector.evaluate_condition(condition, last_result) == last_result


def test_inspection_reads_the_deployed_plan_and_replaces_its_former_findings(tmp_path, monkeypatch):
    monkeypatch.setattr(inspection, "RESULTS_DIR", tmp_path)
    monkeypatch.setattr(inspector, "FINDINGS_PATH", tmp_path / "findings")
    monkeypatch.setattr(inspector, "PLAN_PATH", tmp_path / "plan")
    monkeypatch.setattr(files, "_list_scans", lambda _: [f"printf 'code\t\ta.php' > {tmp_path}/main.astray"])
    list_checks, codes = inspector.list_checks, ("code-changed", "uploads-local", "backup-target")
    monkeypatch.setattr(inspector, "list_checks", lambda *plan: [row for row in list_checks(*plan) if row[0] in codes])
    inspector.PLAN_PATH.write_text(files.build_inspection_files(Settings({"backup_target": str(tmp_path)}))[0].content)
    inspector.FINDINGS_PATH.write_text("uploads-local main\n")
    inspector.main(inspector.Values("/gluster"))
    assert [problem.text for problem in inspection.parse_findings(inspector.FINDINGS_PATH.read_text())] == [
        "the backup target is missing, read-only or nearly full",
        "the code of the site main differs from its release",
    ]
