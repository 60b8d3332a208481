"""How packages are installed on a node (docs/decisions/0003-files-packages-units.md)."""

from webha.machine.facts import INSTALLED, START_BLOCK, START_BLOCK_MARK

# Another apt may be at work (apt-daily at boot, one that a killed run left): dpkg alone does not wait for its lock.
DPKG_AT_REST = """left=300
while ! report=$(dpkg --configure -a --force-confdef --force-confold 2>&1); do
  case $report in *"lock was locked"*) ;; *) printf '%s\\n' "$report" >&2; exit 1;; esac
  left=$((left - 1)); [ "$left" -gt 0 ] || { printf '%s\\n' "$report" >&2; exit 1; }; sleep 2
done"""

# Lists younger than an hour are used as they are; a package they do not know makes them be fetched again.
INSTALL = f"""
export DEBIAN_FRONTEND=noninteractive
# needrestart may be set to restart daemons by itself, a cluster's on all nodes at once. Put off: the next apt does its work (its apt-pinvoke).
export NEEDRESTART_SUSPEND=1
block={START_BLOCK}
if ! [ -e "$block" ]; then
  printf '#!/bin/sh\\n# %s\\nexit 101\\n' '{START_BLOCK_MARK}' > "$block"; chmod 755 "$block"
fi
unblock() {{ if grep -qs '{START_BLOCK_MARK}' "$block"; then rm -f "$block"; fi; }}
trap unblock EXIT
apt="apt-get -q -y -o Acquire::Retries=3 -o Acquire::http::Timeout=30 -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold"
{DPKG_AT_REST}
[ $# -gt 0 ] || exit 0
# What was not here before is ours, and goes with a reset. Noted first: an install that is cut off is ours too.
umask 022; mkdir -p $(dirname {INSTALLED}); printf '%s\\n' "$@" >> {INSTALLED}
# apt's fetcher was seen to wait for ever for a proxy that had closed; a slow line gets the longer time.
update() {{ timeout -k 10 120 $apt update || timeout -k 10 1200 $apt update; }}
find /var/lib/apt/lists -maxdepth 1 -name '*_Packages*' -mmin -60 | grep -q . || update
# Not at the price of a package that somebody has: apt would remove what conflicts, a MySQL say.
apt="$apt --no-remove"
$apt install --no-install-recommends "$@" || {{ update; $apt install --no-install-recommends "$@"; }}
"""
