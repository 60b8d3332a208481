#!/bin/sh
# Replace the configuration section of Pacemaker's CIB in one transaction.
# $1 is the version (admin_epoch.epoch) from which the new section was derived. Standard input is the new section.
#
# The change is sent as a patch. Pacemaker applies a patch in one transaction, and rejects it with exit code 103
# (CRM_EX_OLD) if the CIB version has changed in the meantime. Replacing a section would succeed at any version
# (patchset.c, cib_process_replace). Status updates from nodes and resources also change the version, hence the retries.
# shellcheck disable=SC2164  # runs with sh -e

refused() {
  echo "pacemaker did not take the configuration" >&2
  exit 1
}

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat > desired
for try in 1 2 3 4 5 6 7 8 9 10; do
  timeout 20 cibadmin --query > before
  version=$(sed -n '1,/>/p' before | tr '\n' ' ' | sed -n 's/.*<cib \([^>]*\)>.*/ \1/p')
  epoch=$(printf '%s' "$version" | sed -n 's/.* epoch="\([0-9]*\)".*/\1/p')
  admin=$(printf '%s' "$version" | sed -n 's/.*admin_epoch="\([0-9]*\)".*/\1/p')
  if [ "$admin.$epoch" != "$1" ]; then
    echo "the cluster's configuration changed while it was read ($1, now $admin.$epoch): run this again" >&2
    exit 1
  fi
  cp before after
  CIB_file=$folder/after cibadmin --replace --scope configuration --xml-file desired || refused
  # crm_diff exits with 1 if the two files differ.
  crm_diff --original before --new after > "patch" || [ $? = 1 ] || refused
  code=0
  timeout 60 cibadmin --patch --xml-file patch || code=$?
  [ $code != 0 ] || exit 0
  [ $code = 103 ] || refused
  sleep 0.$try
done
refused
