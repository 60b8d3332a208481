#!/bin/sh
# List MariaDB's data directory with one file type and name per line, for datadir.parse_datadir_listing.
# The trailing slash makes find follow a symlink. The "test" database counts as MariaDB's own as long as it is empty.
# $DATADIR: the data directory
[ -d "$DATADIR" ] || {
  [ ! -L "$DATADIR" ] || echo "l $(readlink "$DATADIR")"
  exit 0
}
mountpoint -q "$DATADIR" || [ -L "$DATADIR" ] || echo "d ."
list() { find -L "$DATADIR/" -mindepth 1 -maxdepth 1 ! -name test -printf '%y %f\n'; }
# find fails if a file disappears while it runs, so try a second time.
list 2>/dev/null || list
[ ! -e "$DATADIR/test" ] ||
  [ -z "$(find -L "$DATADIR/test" ! -path "$DATADIR/test" ! -name db.opt -print -quit)" ] || echo "d test"
