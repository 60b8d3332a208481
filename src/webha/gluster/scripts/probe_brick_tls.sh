#!/bin/sh
# Print whether this node's running brick uses TLS: "on", "off", "down" or "unknown".
# $1 is the brick directory, as a regular expression.

pid=$(pgrep -U0 -f "^/usr/sbin/glusterfsd .*--brick-name $1 " | head -n 1)
[ -n "$pid" ] || {
  echo down
  exit
}
port=$(ss -Hltnp | grep "pid=$pid," | awk '{ print $4 }' | sed 's/.*://' | head -n 1)
python3 -c '
import ssl, sys
try:
    ssl.get_server_certificate(("127.0.0.1", int(sys.argv[1])), timeout=5)
    print("on")
except TimeoutError:
    print("unknown")
except (ssl.SSLError, ConnectionResetError):
    print("off")
' "$port" 2>/dev/null || echo unknown
