"""The shell script that installs packages on a node (docs/decisions/0003-files-packages-units.md)."""

import re
from collections.abc import Sequence

from webha.ground.scripts import load_script
from webha.machine.facts import INSTALLED_PACKAGES_FILE, POLICY_RC_FILE, POLICY_RC_MARKER

INSTALL_LOCK_FILE = "/var/lib/webha/install.lock"  # belongs to no layer, so any reset removes it

# The first pattern matches extensions that can be installed without the PHP CLI and Apache module. The second matches
# the packages that provide those.
_PHP_EXTENSION_PATTERN = re.compile(r"php[\d.]*-(curl|gd|intl|mbstring|mysql|xml|zip)")
_PHP_RUNTIME_PATTERN = re.compile(r"php[\d.]*(-cli|-fpm)?|libapache2-mod-php[\d.]*")

# Another apt may be running (apt-daily at boot, or one left by a killed run), and dpkg itself does not wait for its
# lock.
FINISH_DPKG_SCRIPT = """left=300
while ! report=$(dpkg --configure -a --force-confdef --force-confold 2>&1); do
  case $report in *"lock was locked"*) ;; *) printf '%s\\n' "$report" >&2; exit 1;; esac
  left=$((left - 1)); [ "$left" -gt 0 ] || { printf '%s\\n' "$report" >&2; exit 1; }; sleep 2
done"""

INSTALL_SCRIPT = f"finish_dpkg() {{\n{FINISH_DPKG_SCRIPT}\n}}\n" + load_script(
    "machine/install_packages",
    INSTALL_LOCK_FILE=INSTALL_LOCK_FILE,
    INSTALLED_PACKAGES_FILE=INSTALLED_PACKAGES_FILE,
    POLICY_RC_FILE=POLICY_RC_FILE,
    POLICY_RC_MARKER=POLICY_RC_MARKER,
)


def plan_transactions(names: Sequence[str]) -> list[Sequence[str]]:
    """Split the packages into apt transactions: normally one, but PHP's extensions go before PHP.

    If both are unpacked together, each extension's script enables it for the CLI and for Apache, and the scripts of
    those two packages then repeat all of that work.
    """
    extensions = [name for name in names if _PHP_EXTENSION_PATTERN.fullmatch(name)]
    if not extensions or not any(map(_PHP_RUNTIME_PATTERN.fullmatch, names)):
        return [names]
    return [extensions, [name for name in names if name not in extensions]]
