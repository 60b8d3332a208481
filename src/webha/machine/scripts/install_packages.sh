#!/bin/sh
# Finish an interrupted dpkg run, then install the packages named by the arguments, without starting their services.
# Package lists younger than an hour are reused. If they lack a package, they are fetched again.
# The caller defines the function finish_dpkg.
# $INSTALL_LOCK_FILE: the file that an installation locks while it runs
# $INSTALLED_PACKAGES_FILE: the list of packages that a reset removes
# $POLICY_RC_FILE: the script that blocks service starts
# $POLICY_RC_MARKER: the comment that marks that script as managed

# Maintainer scripts start thousands of programs, and take about 10% less time in the C locale.
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
# needrestart may be configured to restart daemons automatically, which would restart the cluster daemons on all nodes
# at once. Suspend it: the next apt run does the postponed work (see apt-pinvoke in needrestart).
export NEEDRESTART_SUSPEND=1
# An installation left by a killed run keeps running. Wait for it, because on exit it would remove the policy-rc.d
# that this installation needs.
mkdir -p "$(dirname "$INSTALL_LOCK_FILE")"
umask 077
exec 9> "$INSTALL_LOCK_FILE"
umask 022
flock -w 1800 9 || {
  echo "refused: an earlier run still installs packages: wait for its apt-get to end, then run this again" >&2
  exit 1
}
if ! [ -e "$POLICY_RC_FILE" ]; then
  printf '#!/bin/sh\n# %s\nexit 101\n' "$POLICY_RC_MARKER" > "$POLICY_RC_FILE.webha"
  chmod 755 "$POLICY_RC_FILE.webha"
  sync "$POLICY_RC_FILE.webha"
  mv "$POLICY_RC_FILE.webha" "$POLICY_RC_FILE"
fi
unblock_services() {
  if grep -qs "$POLICY_RC_MARKER" "$POLICY_RC_FILE"; then rm -f "$POLICY_RC_FILE"; fi
}
trap unblock_services EXIT
apt="apt-get -q -y"
# Translated descriptions make up a third of the package lists. If the machine has none yet, leave them to its next
# apt update.
find /var/lib/apt/lists -maxdepth 1 -name '*_Translation-*' | grep -q . || apt="$apt -o Acquire::Languages=none"
apt="$apt -o Acquire::Retries=3 -o Acquire::http::Timeout=30 -o DPkg::Lock::Timeout=600"
apt="$apt -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold"
# apt has been seen to hang forever after a proxy closed the connection. The longer second timeout is for slow links.
# shellcheck disable=SC2086  # $apt is a command with its options
update() { timeout -k 10 120 $apt update || timeout -k 10 1200 $apt update; }
# Never remove an installed package. By default apt would remove conflicting ones, such as MySQL.
install_packages() {
  $apt --no-remove install --no-install-recommends "$@" || {
    update
    $apt --no-remove install --no-install-recommends "$@"
  }
} 9>&-
# dpkg alone cannot finish a package that is half unpacked (flag R in dpkg-query(1)), or that lacks a dependency.
broken=$(dpkg-query -W -f '${db:Status-Abbrev} ${binary:Package}\n' | sed -n 's/^i.R //p')
if ! (finish_dpkg) || [ -n "$broken" ]; then
  # shellcheck disable=SC2086  # one word per package
  install_packages --fix-broken --reinstall $broken
fi
if [ $# -gt 0 ]; then
  # Packages that were not installed before are managed, and a reset removes them. Record them first, so that an
  # interrupted installation is covered too.
  mkdir -p "$(dirname "$INSTALLED_PACKAGES_FILE")"
  printf '%s\n' "$@" >> "$INSTALLED_PACKAGES_FILE"
  sync "$INSTALLED_PACKAGES_FILE"
  find /var/lib/apt/lists -maxdepth 1 -name '*_Packages*' -mmin -60 | grep -q . || update
  install_packages "$@"
fi
# dpkg syncs the files that it unpacks, but not those that maintainer scripts generate, such as php.ini.
unblock_services
sync -f /etc /usr /var/lib
