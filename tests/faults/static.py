"""Measure static files and pages per second on the deployed lab: ``script/bench static``.

It compares a Drupal core file on the volume with a copy on the node's own disk, served by the same Apache under the
same rules. Then it measures the front page, anonymously and logged in. ``ab`` (from apache2-utils) runs on another
node, over a few keep-alive connections. Prints one JSON object: responses a second.
"""

import argparse
import re
import shlex
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path, PurePosixPath

from lab.bench import format_last_lines
from lab.layout import LabError
from tests.faults.comparison import compare_medians, measure_in_turn, measure_slowdown, run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.faults.scenarios import find_active_node
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, lab, on, wait_until

VOLUME, DISK = "volume", "node's own disk"
LOCAL = "/var/lib/webha-bench"
ALIAS = "/webha-bench"
CONFIGURATION = "/etc/apache2/conf-enabled/zz-webha-bench.conf"
VHOST, PROTECTION = "/etc/apache2/sites-enabled/webha.conf", "/etc/apache2/conf-enabled/webha-protection.conf"
_FILES = ("core/misc/druplicon.png", "core/misc/drupal.js", "core/misc/0/file0.js")  # the last one is the stand-in's


def build_local_copy_config(vhost: str, protection: str) -> str:
    """Return Apache's configuration for the local copy: the docroot's rules with the path replaced.

    Raises LabError.
    """
    rules = re.search(r"DocumentRoot (\S+)\n.*?(<Directory \1>.*?</Directory>)", vhost, re.DOTALL)
    if rules is None:
        raise LabError(f"{VHOST} has no <Directory> of its DocumentRoot: its rules cannot be copied")
    return f"Alias {ALIAS} {LOCAL}\n" + f"{rules[2]}\n{protection}".replace(rules[1], LOCAL)


def parse_ab_rate(output: str) -> float:
    """Return the requests per second from ``ab``'s output. Raise LabError if any request failed."""
    numbers = dict(re.findall(r"^([A-Z][\w -]+): +([\d.]+)", output, re.MULTILINE))
    failures = {name: numbers[name] for name in ("Failed requests", "Non-2xx responses") if float(numbers.get(name, 0))}
    if failures or "Requests per second" not in numbers:
        raise LabError(f"ab counts {failures or 'nothing'}:\n{format_last_lines(output)}")
    return float(numbers["Requests per second"])


@contextmanager
def serve_local_copy(node: str) -> Iterator[str]:
    """Copy a static core file to the node's own disk, make Apache serve it, and yield its name."""
    file = on(node, f"cd {DOCROOT} && for one in {' '.join(_FILES)}; do [ ! -f $one ] || {{ echo $one; break; }}; done")
    if not file:
        raise LabError(f"none of {', '.join(_FILES)} is in {DOCROOT}")
    text = build_local_copy_config(on(node, f"cat {VHOST}"), on(node, f"cat {PROTECTION}"))
    try:
        on(
            node,
            (
                f"mkdir -p {LOCAL}/{PurePosixPath(file).parent} && cp -L {DOCROOT}/{file} {LOCAL}/{file} && touch "
                f"{LOCAL}/index.php && cat > {CONFIGURATION} <<'END'\n{text}\nEND\napache2ctl -t && "
                "systemctl reload apache2.service"
            ),
        )
        same = (
            f'[ "$(curl -sf http://{VIP}{ALIAS}/{file} | sha256sum)" = "$(sha256sum < {DOCROOT}/{file})" ] && '
            "echo same || :"
        )
        wait_until(
            lambda: on(node, same) == "same", 30, f"{file} from the disk of {node} at http://{VIP}{ALIAS}/{file}"
        )
        yield file
    finally:
        on(node, f"rm -rf {CONFIGURATION} {LOCAL} && systemctl reload apache2.service", check=False)


def get_session_cookie() -> str | None:
    """Log in as the administrator. Return the session cookie, or None if the site has no login page."""
    output = lab("run", sys.executable, "-m", "tests.faults.releases", "--session", check=False).strip()
    return output if "=" in output else None


def build_ab_runner(
    client: str, path: str, seconds: int, clients: int, cookie: str | None = None
) -> Callable[[], float]:
    """Return a function that runs ``ab`` on the node ``client`` against a path at the virtual IP."""
    arguments = ["ab", "-q", "-k", "-l", "-c", str(clients), "-t", str(seconds), "-n", "1000000"]
    arguments += ["-C", cookie] if cookie else []
    command = shlex.join([*arguments, f"http://{VIP}{path}"])
    return lambda: parse_ab_rate(on(client, f"{command} 2>&1", timeout=seconds + 60))


def main() -> None:
    """Measure on the lab that is up and deployed."""
    parser = argparse.ArgumentParser(prog="script/bench static")
    parser.add_argument("--times", type=int, default=5, help="rounds of each, after one that does not count")
    parser.add_argument("--seconds", type=int, default=5, help="of each round")
    parser.add_argument("--clients", type=int, default=4, help="at once")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    server = find_active_node()
    if server is None:
        raise LabError("nobody, or more than one node, holds the virtual IP: script/demo deploys the lab")
    client = next(name for name in ADDRESSES if name != server)
    load = (arguments.seconds, arguments.clients)
    with serve_local_copy(server) as file:
        files = {
            VOLUME: build_ab_runner(client, f"/{file}", *load),
            DISK: build_ab_runner(client, f"{ALIAS}/{file}", *load),
        }
        pages = {"anonymous": build_ab_runner(client, "/", *load)}
        cookie = get_session_cookie()
        if cookie:
            pages["logged in"] = build_ab_runner(client, "/", *load, cookie)
        else:
            print("bench: nobody can log in here: pages are measured for strangers alone", file=sys.stderr)
        contenders = {**files, **pages}
        for warm in contenders.values():
            warm()
        begin = time.monotonic()
        measurements = measure_in_turn(contenders, arguments.times, "a second")
        moved = find_active_node() != server
    if moved:
        raise LabError(
            f"the virtual IP left {server} within {time.monotonic() - begin:.0f} s: what was measured is not one node's"
        )
    result = {
        "machine": describe_machine(),
        "slowness": measure_slowdown(),
        "file": file,
        "clients": arguments.clients,
        "files_per_s": compare_medians({name: measurements[name] for name in files}, DISK),
        "pages_per_s": compare_medians({name: measurements[name] for name in pages}, "anonymous"),
    }
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
