#!/bin/sh
# Load the nftables rules on standard input, with a timer that restores the previous rules.
# $1 is the timer's delay in seconds. $2 is the source of the previous rules: "file", "kernel" or "none".
# $WORK_DIR: the directory for the new and the previous rules
# $RULES_FILE: the installed rules file
# $NFT_TABLE: the managed table's family and name
# $ROLLBACK_UNIT: the name of the timer and its service, without a suffix
#
# The rollback rules are validated and the rollback timer is started before the new rules are loaded. nft's listing does
# not always reproduce the rules it came from, so the rollback uses the rules file if that matches the kernel.
# shellcheck disable=SC2086  # $NFT_TABLE is two words, and the other values are constants without spaces

mkdir -p $WORK_DIR
umask 077
new=$WORK_DIR/firewall.new
before=$WORK_DIR/firewall.before
cat > $new
nft -c -f $new || {
  echo "nft refuses these rules, nothing was changed" >&2
  exit 1
}
case $2 in
  file)
    cp $RULES_FILE $before
    ;;
  *)
    printf 'table %s\ndelete table %s\n' "$NFT_TABLE" "$NFT_TABLE" > $before
    [ "$2" = none ] || nft -s -t list table $NFT_TABLE >> $before
    ;;
esac
nft -c -f $before || {
  echo "nft could not restore the current rules in a rollback, so nothing was changed: nft list table $NFT_TABLE" >&2
  exit 1
}
systemctl -q stop $ROLLBACK_UNIT.timer 2>/dev/null || :
systemctl reset-failed $ROLLBACK_UNIT.service 2>/dev/null || :
systemd-run -q --collect --unit=$ROLLBACK_UNIT --on-active="$1" --timer-property=AccuracySec=100ms nft -f $before
nft -f $new
