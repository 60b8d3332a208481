#!/bin/sh
# Check that a fence device answers and reports its machine as on.
# $1 is the agent, $2 the node, and $3 the script with the password on trial, which is removed afterwards.
# The agent reads its parameters from standard input, as it does under Pacemaker. It exits with 2 if the machine is off,
# and only warns about a parameter that it does not know.

trap 'rm -f "$3"' EXIT
status=0
output=$(timeout 60 "/usr/sbin/$1" 2>&1) || status=$?
case $status:$output in
  *"Ignoring unknown option"*) problem="has a parameter that $1 does not know" ;;
  0:*) exit 0 ;;
  2:*) problem="reports that its machine is off, so it controls another one" ;;
  124:*) problem="did not answer within 60 s" ;;
  *) problem="cannot be used from this node" ;;
esac
echo "refused: the fence device of $2 $problem: check the setting fencing and secrets/fence_password." \
  "$1 says: $(printf %s "$output" | grep . | tail -n 3 | tr '\n' ' ')" >&2
exit 1
