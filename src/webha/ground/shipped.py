"""Paths of the bundled tasks, templates, manual, and Prometheus and Grafana files.

They are at the top level of the repository, and inside the package in a wheel.
"""

from pathlib import Path

_IN_THE_WHEEL = Path(__file__).parents[1] / "shipped"
ROOT = _IN_THE_WHEEL if _IN_THE_WHEEL.is_dir() else Path(__file__).parents[3]
TASKS, TEMPLATES, MANUAL, MONITORING = ROOT / "tasks", ROOT / "templates", ROOT / "docs", ROOT / "monitoring"
