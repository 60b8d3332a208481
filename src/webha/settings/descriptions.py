"""The settings' descriptions, which are the comments above their definitions."""

import inspect
import re
from functools import cache

from webha.settings.machines import MachineSettings
from webha.settings.services import ServiceSettings
from webha.settings.site import SiteSettings

_DEFINITION_PATTERN = re.compile(r"((?:^    # (?!---|fmt:).*\n)+)    (\w+):", re.MULTILINE)


@cache
def read_descriptions() -> dict[str, str]:
    """Return each setting's description, in the order of the definitions."""
    return {
        key: " ".join(line.strip().removeprefix("# ") for line in comment.splitlines())
        for settings_class in (MachineSettings, ServiceSettings, SiteSettings)
        for comment, key in _DEFINITION_PATTERN.findall(inspect.getsource(settings_class))
    }
