"""The marks by which a directory's content is recognised as managed by this project."""

from shlex import quote

from webha.ground.manifest import MANAGED_HEADER
from webha_node.site.apps import APPS
from webha_node.site.layout import RELEASE_MARKER_FILE

RELEASE_MARKER = RELEASE_MARKER_FILE  # identifies the release on the volume; written once it is complete
STAGING_DIR = ".webha-unpack"  # directory in which a release is unpacked before it is moved into place
SETTINGS_HEADER = f"// {MANAGED_HEADER}"  # first comment of every managed settings.php
# Prints a word for each mark in the working directory: release, unpack, settings (managed) or own-settings.
LIST_MARKS_SCRIPT = (
    f"[ ! -e {RELEASE_MARKER} ] || echo release; [ ! -e {STAGING_DIR} ] || echo unpack; "
    f"for one in {' '.join(app.settings for app in APPS.values())}; do [ ! -e $one ] || "
    f"{{ head -n 3 $one | grep -qF {quote(SETTINGS_HEADER)} && echo settings; }} || echo own-settings; done"
)
