"""The shell script that installs packages on a node (docs/decisions/0003-files-packages-units.md)."""

import re
from collections.abc import Sequence

from webha.machine.facts import INSTALLED_PACKAGES_FILE, POLICY_RC_FILE, POLICY_RC_MARKER

INSTALL_LOCK_FILE = "/var/lib/webha/install.lock"  # belongs to no layer, so any reset removes it
LEGACY_INSTALL_DIR = "/var/lib/webha/install"  # an interrupted run of 0.3.0 may have left it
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

# Package lists younger than an hour are reused. If they lack a package, they are fetched again.
INSTALL_SCRIPT = f"""
# Maintainer scripts start thousands of programs, and take about 10% less time in the C locale.
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
# needrestart may be configured to restart daemons automatically, which would restart the cluster daemons on all nodes
# at once. Suspend it: the next apt run does the postponed work (see apt-pinvoke in needrestart).
export NEEDRESTART_SUSPEND=1
# An installation left by a killed run keeps running. Wait for it, because on exit it would remove the policy-rc.d
# that this installation needs.
mkdir -p $(dirname {INSTALL_LOCK_FILE}); umask 077; exec 9> {INSTALL_LOCK_FILE}; umask 022
flock -w 1800 9 || {{ echo "refused: an earlier run still installs packages: look for its apt-get, \
then run this again" >&2; exit 1; }}
block={POLICY_RC_FILE}
if ! [ -e "$block" ]; then
  printf '#!/bin/sh\\n# %s\\nexit 101\\n' '{POLICY_RC_MARKER}' > "$block"; chmod 755 "$block"
fi
ended() {{
  if grep -qs '{POLICY_RC_MARKER}' "$block"; then rm -f "$block"; fi
}}
trap ended EXIT
{FINISH_DPKG_SCRIPT}
[ $# -gt 0 ] || exit 0
# Packages that were not installed before are managed, and a reset removes them. Record them first, so that an
# interrupted installation is covered too.
mkdir -p $(dirname {INSTALLED_PACKAGES_FILE}); printf '%s\\n' "$@" >> {INSTALLED_PACKAGES_FILE}
apt="apt-get -q -y"
# Translated descriptions make up a third of the package lists. If the machine has none yet, leave them to its next
# apt update.
find /var/lib/apt/lists -maxdepth 1 -name '*_Translation-*' | grep -q . || apt="$apt -o Acquire::Languages=none"
apt="$apt -o Acquire::Retries=3 -o Acquire::http::Timeout=30 -o DPkg::Lock::Timeout=600 -o \
Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold"
# apt has been seen to hang forever after a proxy closed the connection. The longer second timeout is for slow links.
update() {{ timeout -k 10 120 $apt update || timeout -k 10 1200 $apt update; }}
find /var/lib/apt/lists -maxdepth 1 -name '*_Packages*' -mmin -60 | grep -q . || update
# Never remove an installed package. By default apt would remove conflicting ones, such as MySQL.
apt="$apt --no-remove"
{{ $apt install --no-install-recommends "$@" || {{ update; $apt install --no-install-recommends "$@"; }}; }} 9>&-
"""


def plan_transactions(names: Sequence[str]) -> list[Sequence[str]]:
    """Split the packages into apt transactions: normally one, but PHP's extensions go before PHP.

    If both are unpacked together, each extension's script enables it for the CLI and for Apache, and the scripts of
    those two packages then repeat all of that work.
    """
    extensions = (
        [name for name in names if _PHP_EXTENSION_PATTERN.fullmatch(name)]
        if any(map(_PHP_RUNTIME_PATTERN.fullmatch, names))
        else []
    )
    return [extensions, [name for name in names if name not in extensions]] if extensions else [names]
