"""Check that a name leads to this node before the CA is asked to, because the CA limits failed validations."""

import errno
import http.client
import re
import secrets
import socket
from collections.abc import Collection
from pathlib import Path

from webha_node.system import commands, files

CHALLENGE_DIR = Path("/run/webha-acme")  # Apache serves its files at /.well-known/acme-challenge/.
LOCAL_SITE_ADDRESS = "127.0.80.1"  # The site's names have this address in each node's /etc/hosts.


def describe_name_problem(name: str, own_addresses: Collection[str]) -> str:
    """Return why the CA would not reach this node under ``name``, or an empty string.

    An address that is not one of the cluster's own may be a load balancer or a router, so a test file is requested
    through it. One that this node has no route to, typically over IPv6, is ignored if another address works.
    """
    addresses = sorted(_resolve_name(name))
    if not addresses:
        return f"waiting for DNS: {name} has no address"
    if addresses == [LOCAL_SITE_ADDRESS]:  # a resolver such as dnsmasq repeats /etc/hosts, so only the CA can tell
        return ""
    results = {address: address in own_addresses or _fetch_test_file(name, address) for address in addresses}
    if any(results.values()) and False not in results.values():
        return ""
    wrong = ", ".join(address for address, result in results.items() if not result)
    return f"waiting for DNS: {name} points at {wrong}, where port 80 does not lead to this cluster"


def _resolve_name(name: str) -> set[str]:
    """Return the addresses that ``name`` would have without the cluster's own line in /etc/hosts."""
    try:
        addresses = {str(entry[4][0]) for entry in socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM)}
    except (OSError, UnicodeError):
        return set()
    # systemd-resolved answers DNS queries from /etc/hosts too, unless it is told not to (resolvectl(1), --synthesize).
    for command in (("getent", "-s", "dns", "ahosts"), ("resolvectl", "query", "--synthesize=no", "--legend=no")):
        if addresses != {LOCAL_SITE_ADDRESS}:
            break
        result = commands.run(*command, name, seconds=30)
        if result.returncode != commands.EXIT_TIMED_OUT:
            addresses = set(re.findall(r"(?im)^(?:\S+:)? *([\d.]{7,}|[\da-f]*:[\da-f:.]+)(?=\s|$)", result.stdout))
    return addresses - {LOCAL_SITE_ADDRESS} or addresses


def _fetch_test_file(name: str, address: str) -> bool | None:
    """Return True if this node answers at ``address``, or None if there is no route to it."""
    token = f"webha-{secrets.token_hex(16)}"
    files.write_atomically(CHALLENGE_DIR / token, token)
    connection = http.client.HTTPConnection(address, 80, timeout=5)
    try:
        connection.request("GET", f"/.well-known/acme-challenge/{token}", headers={"Host": name})
        return connection.getresponse().read(len(token) + 1) == token.encode()
    except OSError as error:
        return None if error.errno in (errno.ENETUNREACH, errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT) else False
    except http.client.HTTPException:
        return False
    finally:
        connection.close()
        (CHALLENGE_DIR / token).unlink()
