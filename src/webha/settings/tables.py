"""The tables that are derived from the settings' declarations."""

from webha.settings.declaration import Risk, Setting, Trait
from webha.settings.machines import MachineSettings
from webha.settings.services import ServiceSettings
from webha.settings.site import SiteSettings, StagingSettings

DECLARATIONS: dict[str, Setting] = {
    key: hint.__metadata__[-1]
    for settings_class in (MachineSettings, ServiceSettings, SiteSettings, StagingSettings)
    for key, hint in settings_class.__annotations__.items()
}
INVENTORY_FIELDS = {
    "address": Setting("galera hosts firewall cluster gluster programs", risk=Risk.OUTAGE),
    "ssh_hostname": Setting("guards"),
    "ssh_port": Setting("guards"),
}


def list_keys(traits: Trait) -> tuple[str, ...]:
    """Return the settings that have any of these traits."""
    return tuple(key for key, setting in DECLARATIONS.items() if setting.traits & traits)


def has_trait(key: str, traits: Trait) -> bool:
    return key in DECLARATIONS and bool(DECLARATIONS[key].traits & traits)


SITE_KEYS = list_keys(Trait.PER_SITE | Trait.INHERITED | Trait.SHARED)
SOURCE_KEYS = list_keys(Trait.SOURCE)
CONTROL_KEYS = list_keys(Trait.LOCAL | Trait.LOCAL_PATH | Trait.SOURCE)
SECRET_SETTINGS = list_keys(Trait.SECRET | Trait.WEBHOOK)
FILE_KEYS = tuple(key for key, setting in DECLARATIONS.items() if setting.file)
