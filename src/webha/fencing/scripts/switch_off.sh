#!/bin/sh
# Switch a machine off through its fence device.
# $1 is the agent and $2 the node. The agent reads its parameters from standard input.
# $OFF_OPTION: the option that names the machines that are off
# With PCMK_service, an agent waits for a slow device as it does under Pacemaker (check_input in fencing.py).

output=$(PCMK_service=pacemaker-fenced timeout 180 "/usr/sbin/$1" 2>&1) && exit 0
echo "refused: $2 could not be fenced. Make sure that it is off, and name it in $OFF_OPTION." \
  "$1 says: $(printf %s "$output" | grep . | tail -n 3 | tr '\n' ' ')" >&2
exit 1
