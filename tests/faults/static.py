"""What the replicated volume costs who asks for a file, and how many pages the site serves: ``script/bench static``, on
the deployed lab.

A file of Drupal's core at the virtual IP, and its copy that the same Apache serves under the same rules from the node's
own disk; then the front page, for strangers and for somebody who is logged in. Asked by ``ab`` (apache2-utils, which
apache2 brings) on another node, over a few kept connections. One JSON object: answers a second.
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
from tests.faults.report import machine, told
from tests.faults.scenarios import holder
from tests.faults.turns import compared, measured, slowness, told_in_one_line
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, eventually, lab, on

VOLUME, DISK = "volume", "node's own disk"
LOCAL = "/var/lib/webha-bench"
ALIAS = "/webha-bench"
CONFIGURATION = "/etc/apache2/conf-enabled/zz-webha-bench.conf"
VHOST, PROTECTION = "/etc/apache2/sites-enabled/webha.conf", "/etc/apache2/conf-enabled/webha-protection.conf"
_FILES = ("core/misc/druplicon.png", "core/misc/drupal.js", "core/misc/0/file0.js")  # the last one is the stand-in's


def same_rules(vhost: str, protection: str) -> str:
    """Return Apache's configuration of the folder on the disk: the docroot's rules, with its own name in them.

    Raises LabError.
    """
    rules = re.search(r"DocumentRoot (\S+)\n.*?(<Directory \1>.*?</Directory>)", vhost, re.DOTALL)
    if rules is None:
        raise LabError(f"{VHOST} has no <Directory> of its DocumentRoot: its rules cannot be copied")
    return f"Alias {ALIAS} {LOCAL}\n" + f"{rules[2]}\n{protection}".replace(rules[1], LOCAL)


def rate(said: str) -> float:
    """Return the answers a second that ``ab`` tells of. Raises LabError where any was not what was asked for."""
    numbers = dict(re.findall(r"^([A-Z][\w -]+): +([\d.]+)", said, re.MULTILINE))
    wrong = {name: numbers[name] for name in ("Failed requests", "Non-2xx responses") if float(numbers.get(name, 0))}
    if wrong or "Requests per second" not in numbers:
        raise LabError(f"ab counts {wrong or 'nothing'}:\n{format_last_lines(said)}")
    return float(numbers["Requests per second"])


@contextmanager
def copied(node: str) -> Iterator[str]:
    """Have a static file of core on the node's own disk, too, and Apache serve it; yield its name."""
    file = on(node, f"cd {DOCROOT} && for one in {' '.join(_FILES)}; do [ ! -f $one ] || {{ echo $one; break; }}; done")
    if not file:
        raise LabError(f"none of {', '.join(_FILES)} is in {DOCROOT}")
    text = same_rules(on(node, f"cat {VHOST}"), on(node, f"cat {PROTECTION}"))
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
        eventually(
            lambda: on(node, same) == "same", 30, f"{file} from the disk of {node} at http://{VIP}{ALIAS}/{file}"
        )
        yield file
    finally:
        on(node, f"rm -rf {CONFIGURATION} {LOCAL} && systemctl reload apache2.service", check=False)


def session() -> str | None:
    """Log the administrator in; return the session's cookie, None where the site has no such page."""
    said = lab("run", sys.executable, "-m", "tests.faults.releases", "--session", check=False).strip()
    return said if "=" in said else None


def asking(client: str, path: str, seconds: int, clients: int, cookie: str | None = None) -> Callable[[], float]:
    """Return what asks for a path at the virtual IP from a node, for some seconds."""
    words = ["ab", "-q", "-k", "-l", "-c", str(clients), "-t", str(seconds), "-n", "1000000"]
    words += ["-C", cookie] if cookie else []
    command = shlex.join([*words, f"http://{VIP}{path}"])
    return lambda: rate(on(client, f"{command} 2>&1", timeout=seconds + 60))


def main() -> None:
    """Measure on the lab that is up and deployed."""
    parser = argparse.ArgumentParser(prog="script/bench static")
    parser.add_argument("--times", type=int, default=5, help="rounds of each, after one that does not count")
    parser.add_argument("--seconds", type=int, default=5, help="of each round")
    parser.add_argument("--clients", type=int, default=4, help="at once")
    parser.add_argument("--json", type=Path, help="keep the result there")
    given = parser.parse_args()
    server = holder()
    if server is None:
        raise LabError("nobody, or more than one node, holds the virtual IP: script/demo deploys the lab")
    client = next(name for name in ADDRESSES if name != server)
    load = (given.seconds, given.clients)
    with copied(server) as file:
        files = {VOLUME: asking(client, f"/{file}", *load), DISK: asking(client, f"{ALIAS}/{file}", *load)}
        pages = {"anonymous": asking(client, "/", *load)}
        cookie = session()
        if cookie:
            pages["logged in"] = asking(client, "/", *load, cookie)
        else:
            print("bench: nobody can log in here: pages are measured for strangers alone", file=sys.stderr)
        contenders = {**files, **pages}
        for warm in contenders.values():
            warm()
        begin = time.monotonic()
        found = measured(contenders, given.times, "a second")
        moved = holder() != server
    if moved:
        raise LabError(
            f"the virtual IP left {server} within {time.monotonic() - begin:.0f} s: what was measured is not one node's"
        )
    result = {
        "machine": machine(),
        "slowness": slowness(),
        "file": file,
        "clients": given.clients,
        "files_per_s": compared({name: found[name] for name in files}, DISK),
        "pages_per_s": compared({name: found[name] for name in pages}, "anonymous"),
    }
    told(result, given.json)


if __name__ == "__main__":
    sys.exit(told_in_one_line(main))
