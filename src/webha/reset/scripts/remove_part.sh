#!/bin/sh
# Run the shell code $1, purge the packages $2, remove the managed ones of the paths from $4 on, and remove the
# directories $3 if they are empty. Needs the functions ours, list_autoremovable and finish_dpkg.
#
# Apt decides which packages are unneeded: the managed packages are marked as automatic, and only what becomes
# autoremovable through that is purged. Packages installed by others keep their dependencies, and packages that were
# autoremovable before stay. A directory is removed only if it is empty and belongs to no package, so a foreign file
# keeps its directory.
# $RECORD: the file that lists the managed packages
# $APT_LEFTOVERS: paths that an installation leaves behind
# $OWN_DIRS: this project's directories, which are removed if they are empty
# shellcheck disable=SC2046,SC2086  # lists of packages and of directories are split into words
prepare=$1 packages=$2 empty=$3
shift 3
lists=$(mktemp -d)
trap 'rm -rf "$lists"' EXIT
: > "$lists/paths"; : > "$lists/installed"; : > "$lists/configured"
# List the managed paths before any files around them are removed.
for path do ! ours "$path" || printf '%s\n' "$path" >> "$lists/paths"; done
eval "$prepare"
if [ -n "$packages" ]; then
  export DEBIAN_FRONTEND=noninteractive
  finish_dpkg
  for package in $(printf '%s\n' $packages | sort); do
    case $(dpkg-query -W -f '${db:Status-Abbrev}' "$package" 2>/dev/null) in
      ?i*) echo "$package" >> "$lists/installed";;
      ?[!n]*) echo "$package" >> "$lists/configured";;
    esac
  done
  if [ -s "$lists/installed" ]; then
    # Restore the manual marks, in case an earlier run was interrupted after apt-mark auto below.
    apt-mark manual $(cat "$lists/installed") >/dev/null
    list_autoremovable > "$lists/before"
    # shellcheck disable=SC2154  # db and Package are fields of dpkg-query
    trap 'apt-mark manual $(dpkg-query -W -f "\${db:Status-Abbrev} \${Package}\n" $(cat "$lists/installed") 2>/dev/null |
      sed -n "s/^ii  *//p") >/dev/null; rm -rf "$lists"' EXIT
    apt-mark auto $(cat "$lists/installed") >/dev/null
    list_autoremovable > "$lists/after"
    comm -13 "$lists/before" "$lists/after" > "$lists/going"
    [ ! -s "$lists/going" ] || apt-get -q -y -o DPkg::Lock::Timeout=600 purge $(cat "$lists/going")
    trap 'rm -rf "$lists"' EXIT
    for package in $(comm -23 "$lists/installed" "$lists/going"); do
      echo "kept, because other software needs it: $package"
    done
  fi
  [ ! -s "$lists/configured" ] || apt-get -q -y -o DPkg::Lock::Timeout=600 purge $(cat "$lists/configured")
  for package in $packages; do sed -i "/^$package$/d" "$RECORD"; done 2>/dev/null || :
  [ -s "$RECORD" ] || rm -f "$RECORD"
fi
while read -r path; do rm -rf --one-file-system -- "$path"; done < "$lists/paths"
rm -rf $APT_LEFTOVERS
for folder in $empty $OWN_DIRS; do
  [ ! -d "$folder" ] || [ -L "$folder" ] || dpkg -S "$folder" >/dev/null 2>&1 ||
    find "$folder" -xdev -depth -type d -empty -delete
done
systemctl daemon-reload
systemctl reset-failed
