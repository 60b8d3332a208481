"""Validation of new backup credentials, so that a typo does not replace those that open the repository."""

from webha.backup.manifest import ENVIRONMENT_PATH
from webha.ground.scripts import load_script
from webha.machine.validation import ConfigValidator

RESTIC = ConfigValidator("restic", ENVIRONMENT_PATH, load_script("backup/validate_credentials"), (ENVIRONMENT_PATH,))
