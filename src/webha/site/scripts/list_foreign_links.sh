#!/bin/sh
# Print up to 50 links in the folders in the arguments whose targets have another owner, if Apache still follows them.
# $ROOT: the volume's mount point
# $BRICK: this node's brick, which is quicker to search
# $VIRTUAL_HOST: the site's configuration
[ -e "$VIRTUAL_HOST" ] && ! grep -q SymLinksIfOwnerMatch "$VIRTUAL_HOST" && cd "$BRICK" 2>/dev/null || exit 0
# shellcheck disable=SC2016  # the inner shell expands these
{
  timeout 120 find -H "$@" -type l -exec sh -c 'for link do
    [ ! -e "$0/$link" ] || [ "$(stat -c %u "$link")" = "$(stat -Lc %u "$0/$link")" ] ||
      printf "%s -> %s\0" "$0/$link" "$(readlink "$link")"
  done' "$ROOT" {} + 2>/dev/null
  [ $? != 124 ] || printf 'perhaps others, because the search took too long\0'
} | LC_ALL=C tr -c ' -~\0' '?' | tr '\0' '\n' | sed -n '1,50p; 51s/.*/and more/p'
