"""In the lab, give the nodes the settings that ``webha init`` writes. Elsewhere this file sets nothing.

A value that you change in all.py takes precedence, and so does ``--data``. See docs/lab.md.
"""

import os
import runpy
from pathlib import Path

__all__ = []  # the names that pyinfra takes as host data

if os.environ.get("WEBHA_LAB") and os.environ.get("WEBHA_LAB_SETTINGS") != "defaults":
    from webha.settings.folder import NEW_CLUSTER_SETTINGS
    from webha.settings.schema import Settings

    configured = runpy.run_path(str(Path(__file__).with_name("all.py")))
    for key, value in NEW_CLUSTER_SETTINGS.items():
        if key not in configured or configured[key] == getattr(Settings, key):
            globals()[key] = value
            __all__ += [key]  # noqa: PLE0604 (the keys are strings)
