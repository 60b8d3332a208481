#!/bin/sh
# Remove the programs and unit files named by the arguments. A directory is removed together with its last file.
# $UNIT_DIR: the directory of the unit files
# $DIGEST_DIR: the directory in which each unit records the digest of its files
# $NODE_ARCHIVE: the archive of the node programs
# $BYTECODE_CACHE_DIR: the cache of that archive's compiled modules
# $PROGRAM_DIR: the directory of the programs
# $VALUES_DIR: the directory of node.json
rm -f -- "$@"
systemctl daemon-reload
for path do
  case $path in
    "$UNIT_DIR"/*) rm -f "$DIGEST_DIR/${path##*/}.sha256";;
    "$NODE_ARCHIVE") rm -rf "$BYTECODE_CACHE_DIR";;
  esac
done
for folder in "$PROGRAM_DIR" "$VALUES_DIR"; do
  [ ! -d "$folder" ] || rmdir --ignore-fail-on-non-empty "$folder"
done
