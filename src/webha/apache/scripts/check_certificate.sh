#!/bin/sh
# Check that OpenSSL accepts the key and the certificates in the PEM file $1.
# A graceful reload terminates Apache if OpenSSL rejects them. The test server has loaded both once its socket exists.

command -v openssl >/dev/null || {
  echo "openssl is not installed: add it to the setting apache_packages"
  exit 1
}
folder=$(mktemp -d)
openssl s_server -cert "$1" -key "$1" -cert_chain "$1" -unix "$folder/socket" > "$folder/output" 2>&1 < /dev/null &
server=$!
trap 'kill $server 2>/dev/null || :; rm -rf "$folder"' EXIT
for _ in $(seq 100); do
  [ ! -S "$folder/socket" ] || exit 0
  kill -0 $server 2>/dev/null || break
  sleep 0.1
done
grep -m 2 -i error "$folder/output" || cat "$folder/output"
exit 1
