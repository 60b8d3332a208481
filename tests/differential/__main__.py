"""Compare the deployed site with its copy on the reference server. Fails if a difference is not documented.

Run ``script/lab reference`` first, and then, in the cluster's folder:
``script/lab run python -m tests.differential wordpress|drupal|dokuwiki SERVER_NAME``. The last line is JSON with the
counts. The requests change both sites.
"""

import argparse
import json
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import chain
from pathlib import Path

from lab import access, reference
from lab.layout import NODES, VIP
from tests.differential import behaviour, catalogue
from tests.differential.client import Client
from tests.differential.comparison import compare_responses
from tests.differential.documented import find_explanation

_SERVED_DIR = "$(sed -n 's/^[[:space:]]*DocumentRoot //p' /etc/apache2/sites-enabled/000-default.conf)"


@contextmanager
def publish_probe() -> Iterator[None]:
    """Put probe.php at the top of both sites, and wait until the cluster serves it."""
    places = {NODES[0]: "/var/www/html/drupal", reference.SERVER: _SERVED_DIR}
    text = Path(__file__).with_name("probe.php").read_bytes()
    for node, folder in places.items():
        subprocess.run(access.build_ssh_command(node, f"cat > {folder}{catalogue.PROBE}"), input=text, check=True)
    try:
        wait = (
            f"for i in $(seq 60); do [ ! -e /var/lib/webha/site/www{catalogue.PROBE} ] || exit 0; sleep 1; done; exit 1"
        )
        for node in NODES:
            subprocess.run(access.build_ssh_command(node, wait), check=True)
        yield
    finally:
        for node, folder in places.items():
            subprocess.run(access.build_ssh_command(node, f"rm {folder}{catalogue.PROBE}"), check=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("application", choices=catalogue.APPLICATIONS)
    parser.add_argument("server_name")
    parser.add_argument("--long", action="store_true", help="add a job and a download of six minutes")
    arguments = parser.parse_args()
    password = Path("secrets/drupal_admin_password").read_text().strip()
    clients = {
        role: [
            Client(address, arguments.server_name, role != "visitor", {"a": "1"} if role == "editor" else None)
            for address in (VIP, reference.SERVER.address)
        ]
        for role in ("visitor", "editor", "api")
    }
    count, explained, unexplained = 0, Counter(), []
    has_address = f"ip -4 -o address show | grep -qF ' {VIP}/'"
    active = next(node for node in NODES if not subprocess.call(access.build_ssh_command(node, has_address)))
    servers = [
        behaviour.Server(node, address, arguments.server_name)
        for node, address in ((active, VIP), (reference.SERVER, reference.SERVER.address))
    ]
    cases = (*behaviour.QUICK_CASES, *(behaviour.LONG_CASES if arguments.long else ()))
    with publish_probe(), ThreadPoolExecutor(2 * len(cases)) as pool:
        results = {case: [pool.submit(case[0], server) for server in servers] for case in cases}
        requests = chain(
            catalogue.list_server_requests(), catalogue.APPLICATIONS[arguments.application](clients, password)
        )
        for role, request in requests:
            count += 1
            for difference in compare_responses(role, request, *(client.send(request) for client in clients[role])):
                if explanation := find_explanation(difference):
                    explained[explanation] += 1
                else:
                    unexplained.append(difference)
                    print(difference, flush=True)
        for (case, expected), futures in results.items():
            answers = [future.result() for future in futures]
            if answers != [expected] * 2:
                unexplained.append(case)
                print(f"{case.__name__}: the cluster and the reference give {answers}, not {expected!r}")
    counts = {"requests": count, "cases": len(cases), "documented": dict(explained)}
    print(json.dumps(counts | {"not documented": len(unexplained)}))
    return int(bool(unexplained))


if __name__ == "__main__":
    sys.exit(main())
