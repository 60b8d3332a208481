"""The limits on memory and processes, which container nodes may be unable to enforce.

The spare node becomes a VM, and gets the files that a deploy writes for the sites' PHP-FPM on a node of its size.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from shlex import join, quote

import pytest

from tests.lab.nodes import ROOT, lab, on
from webha_node.values import NODE_ARCHIVE
from webha_node.web.account import Account

pytestmark = [pytest.mark.vm, pytest.mark.usefixtures("_sites")]
VM = "nodoha4"
SITES = ("main", "blog", "test")
# pyinfra patches the standard library, so the plan is made in another process.
PACK_FILES = """
import io, sys, tarfile, pyinfra_cli
from tests.unit.prepared import FURTHER_SITES, prepare
with tarfile.open(sys.argv[1], "w") as archive:
    for node, name, arguments in prepare("tasks/apache.py", further_sites=FURTHER_SITES).calls:
        if node == "nodoha" and name.endswith(("PHP-FPM and mail", "programs for several sites")):
            for file in arguments["files"]:
                content = file.content.encode() if isinstance(file.content, str) else file.content
                entry = tarfile.TarInfo(file.path[1:])
                entry.size, entry.mode = len(content), int(file.mode, 8)
                entry.uname, entry.gname = file.owner.split(":")
                archive.addfile(entry, io.BytesIO(content))
"""
FILL_MEMORY = (
    "ini_set('memory_limit', -1); for ($i = 0; $i < 120; $i++) $all[] = str_repeat('x', 10000000); echo 'done';"
)
START_PROCESSES = "exec('for i in $(seq 500); do sleep 900 & done >/dev/null 2>&1');"
LIST_OTHERS = "pgrep -u webha-main,webha-blog; systemctl show -P MainPID ssh webha-php@main webha-php@blog"


@pytest.fixture(scope="module")
def _sites(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    if on(VM, "systemd-detect-virt --vm", check=False) not in ("qemu", "kvm"):
        lab("up", timeout=3600)
        lab("renew", VM, "--vm", "installer", timeout=3600)
    install = "apt-get -qy install --no-install-recommends php-fpm libfcgi-bin nftables procps python3"
    on(VM, f"command -v cgi-fcgi || (apt-get -q update; {install})", timeout=3600)
    for site in SITES:
        on(VM, f"id webha-{site} || useradd -M webha-{site}")
    archive = tmp_path_factory.mktemp("vm") / "files.tar"
    subprocess.run([sys.executable, "-c", PACK_FILES, archive], cwd=ROOT, check=True)
    subprocess.run([ROOT / "script/lab", "ssh", VM, "tar -xmC /"], input=archive.read_bytes(), check=True)
    on(VM, f"systemctl daemon-reload; systemctl restart {' '.join(f'webha-php@{site}' for site in SITES)}")
    yield
    lab("cut", VM)


def run_page(site: str, code: str) -> str:
    on(VM, f"echo {quote(f'<?php set_time_limit(0); {code}')} > /srv/{site}.php")
    client = f"SCRIPT_FILENAME=/srv/{site}.php REQUEST_METHOD=GET cgi-fcgi -bind -connect /run/php/webha@{site}.sock"
    return on(VM, f"{client} </dev/null | tail -n 1", timeout=900)


def list_reached_limits() -> list[str]:
    problems = json.loads(on(VM, f"python3 {NODE_ARCHIVE} checks"))
    return [problem["about"] for problem in problems if problem["code"] == "site-limit"]


def test_only_the_staging_sites_processes_are_killed_at_its_memory_limit() -> None:
    others = on(VM, LIST_OTHERS)
    assert run_page("test", FILL_MEMORY) == ""
    command = join((*Account("test").run_owner_command, "php", "-r", FILL_MEMORY))
    assert on(VM, f"{command}; echo $?", timeout=900) == "137"
    assert [run_page(site, "echo 'alive';") for site in SITES] == ["alive"] * 3
    assert on(VM, LIST_OTHERS) == others
    assert "test/memory" in list_reached_limits()


def test_only_the_staging_site_cannot_start_a_process_at_its_limit() -> None:
    others, limit = on(VM, LIST_OTHERS), int(on(VM, f"systemctl show -P TasksMax {Account('test').slice}"))
    run_page("test", START_PROCESSES)
    assert limit - 20 < int(on(VM, "pgrep -cu webha-test")) <= limit < 500
    assert run_page("main", "echo exec('echo alive');") == "alive"
    assert on(VM, LIST_OTHERS) == others
    assert "test/processes" in (reached := list_reached_limits())
    assert all(name.startswith("test/") for name in reached)


def test_site_cannot_listen_on_the_port_of_galeras_transfers() -> None:
    code = 'foreach ([4444, 4445] as $port) echo (int) (bool) @stream_socket_server("tcp://127.0.0.1:$port");'
    assert run_page("main", code) == "01"
