"""A setting's declaration: its steps, its traits and its risk."""

from dataclasses import dataclass
from enum import Flag, StrEnum, auto


class Trait(Flag):
    """The kinds of setting. Combine them with ``|``."""

    NONE = 0
    PER_SITE = auto()  # an entry of further_sites can have its own value
    INHERITED = auto()  # per site, and by default a staging site has the value of the site that it copies
    SHARED = auto()  # per site, and by default every site has the first site's value
    LOCAL = auto()  # the control machine acts on it, so it is never taken from a node
    LOCAL_PATH = auto()  # local, and it may name a file on the control machine
    SOURCE = auto()  # local, and it says which code an update deploys, or how
    GROUP = auto()  # it describes the inventory file, and is not recorded
    IDENTITY = auto()  # the steps compare it with the nodes, to recognise the folder of another cluster
    HARDWARE = auto()  # it would be wrong for other machines
    DESTINATION = auto()  # it names a host that will be contacted
    SECRET = auto()  # an error message must not show its value
    WEBHOOK = auto()  # a secret destination, any part of whose path may be the secret
    FREE_FORM = auto()  # a dictionary whose entries are secret if their names suggest it
    COMMAND = auto()  # a command line, whose options may hold secrets
    HARMFUL_WHEN_SET = auto()  # its risk lies in setting it, as well as in unsetting it


class Risk(StrEnum):
    """The harm that undoing another folder's change of a setting would do."""

    BACKUPS = "turn off or redirect the backups"
    ALERTS = "turn off or redirect the alerts"
    FENCING = "turn off fencing"
    OUTAGE = "take a site offline"


@dataclass(frozen=True)
class Setting:
    """The declaration in a field such as ``name: Annotated[bool, Setting("apache", Trait.PER_SITE)] = False``."""

    steps: str  # the steps that apply it, the main one first; "programs" stands for the values in node.json
    traits: Trait = Trait.NONE
    risk: Risk | None = None
    requires: str = ""  # the setting without which it has no effect
    file: str = ""  # set if the record holds the content of the file that it names: where webha pull writes that
