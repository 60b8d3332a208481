"""Paths of the bundled tasks, templates, manual, and Prometheus and Grafana files.

They are at the top level of the repository, and inside the package in a wheel.
"""

from pathlib import Path

_WHEEL_DATA_DIR = Path(__file__).parents[1] / "shipped"
DATA_ROOT = _WHEEL_DATA_DIR if _WHEEL_DATA_DIR.is_dir() else Path(__file__).parents[3]
TASKS_DIR, TEMPLATES_DIR, MONITORING_DIR = DATA_ROOT / "tasks", DATA_ROOT / "templates", DATA_ROOT / "monitoring"
