"""Access to the lab for tests: lab commands, pyinfra runs, and testinfra hosts."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import testinfra
from testinfra.host import Host

from lab import access, disk, lifecycle, network, topology
from lab.layout import CLOUD, NODES, SPARES
from lab.patience import scale_timeout
from lab.variant import PACKAGED, get_current_variant
from webha_node.system.attributes import MAX_READY_SCORE
from webha_node.system.sites import FIRST_SITE
from webha_node.system.vip import MARKER_ADDRESS
from webha_node.web.account import Account
from webha_node.web.apache import CACHE_BYPASS_COOKIE

ROOT = Path(__file__).parents[2]
ADDRESSES = {node.name: node.address for node in NODES}
_BY_NAME = {node.name: node for node in (*NODES, *SPARES, CLOUD)}
VIP = "10.0.0.250"
DOCROOT = "/var/www/html/drupal"
SITE_USER = Account(FIRST_SITE).user
AS_SITE = " ".join(Account(FIRST_SITE).switch_user)  # runs a command with the first site's user and settings for PHP
STEPS = ("hosts", "firewall", "network", "galera", "apache", "cluster", "gluster", "drupal", "backups", "watch", "vip")
NO_CLIENT_LIMITS = ("--data", "client_limits=False")
MOUNT = "var-www-html-drupal.mount"


@dataclass(frozen=True)
class Run:
    """The result of a pyinfra run: exit code, all output, and the JSON report (None if the run stopped early)."""

    code: int
    text: str
    json: dict[str, Any] | None

    @property
    def changed(self) -> dict[str, list[str]]:
        """The hosts that each operation changed, by operation name without the file prefix."""
        assert self.json is not None, self.text
        operations = self.json["results"]["operations"]
        return {
            operation["name"].split(" | ")[-1]: sorted(operation["success"])
            for operation in operations
            if operation["success"]
        }

    @property
    def converged(self) -> bool:
        """Whether the run had neither changes nor errors."""
        if self.json is None:
            return False
        totals = self.json["results"]["totals"]
        return bool(totals["success"] == 0 and totals["error"] == 0 and not self.json["results"]["failed_hosts"])


def lab(*arguments: str, timeout: float = 300, check: bool = True) -> str:
    """Run a ``script/lab`` command and return its output. ``run`` and ``ssh`` avoid starting a new Python."""
    verb, *rest = arguments
    environment = None
    if verb == "run":
        command, environment = network.build_hub_command(*rest), access.build_environment()
    elif verb == "ssh":
        command = access.build_shared_ssh_command(_BY_NAME[rest[0]], *rest[1:])
    else:
        command = [sys.executable, "-P", "-m", "lab", *arguments]
    result = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=scale_timeout(timeout), check=False  # noqa: E501
    )  # fmt: skip
    assert not check or result.returncode == 0, f"script/lab {' '.join(arguments)}: {result.stdout}{result.stderr}"
    return result.stdout


def run_on_hub(
    command: Sequence[str], folder: Path, environment: Mapping[str, str], timeout: float = 1200
) -> subprocess.CompletedProcess[str]:
    """Run a command where the control machine is, without input. Its errors are part of ``stdout``."""
    return subprocess.run(
        network.build_hub_command(*command),
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=scale_timeout(timeout),
        check=False,
    )


def start(*arguments: str, inventory: str = "inventory.py", **environment: str) -> subprocess.Popen[str]:
    """Start pyinfra against the lab and do not wait for it."""
    return subprocess.Popen(
        network.build_hub_command("pyinfra", inventory, *topology.list_data_arguments(), *arguments),
        cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
        env={**access.build_environment(), **environment}, start_new_session=True,
    )  # fmt: skip


def wait_for_output(process: subprocess.Popen[str], pattern: str, timeout: float = 1200) -> str:
    """Return a started run's output up to the first line that matches. Kill the run if none does in time."""
    assert process.stderr is not None
    timer = threading.Timer(scale_timeout(timeout), os.killpg, (process.pid, signal.SIGKILL))
    timer.start()
    output = ""
    try:
        for line in process.stderr:
            output += line
            if re.search(pattern, line):
                return output
    finally:
        timer.cancel()
    raise AssertionError(f"the run ended or timed out before it printed {pattern!r}:\n{output[-6000:]}")


def wait_for_operation(process: subprocess.Popen[str], name: str) -> None:
    """Wait until a started run begins an operation whose name contains ``name``."""
    wait_for_output(process, f"Starting operation: .*{re.escape(name)}")


def pyinfra(*arguments: str, inventory: str = "inventory.py", timeout: float = 1200, **environment: str) -> Run:
    """Run pyinfra against the lab and wait for the result."""
    process = start(*arguments, "--json", inventory=inventory, **environment)
    try:
        out, err = process.communicate(timeout=scale_timeout(timeout))
    except subprocess.TimeoutExpired:
        process.kill()
        raise
    return Run(process.returncode, out + err, json.loads(out) if out.startswith("{") else None)


def converge(*arguments: str, inventory: str = "inventory.py", **environment: str) -> Run:
    """Run pyinfra with ``-y``, and assert that it succeeds."""
    run = pyinfra(*arguments, "-y", inventory=inventory, **environment)
    assert run.code == 0, run.text[-6000:]
    assert run.json is not None, run.text[-6000:]
    return run


def erase_site() -> None:
    """Remove the site and its restore points, so that the next deploy installs another."""
    converge(
        "tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=vip,backup,drupal", "--data", "before=False"
    )


def run_interactively(*arguments: str) -> str:
    """Run pyinfra, press Enter at its prompt, assert that it succeeds, and return its output."""
    command = network.build_hub_command("pyinfra", "inventory.py", *arguments)
    result = subprocess.run(
        command, cwd=ROOT, input=(
"\n"
), env=access.build_environment(), capture_output=True, text=True, timeout=scale_timeout(1200), check=False
    )  # fmt: skip
    assert result.returncode == 0, (result.stdout + result.stderr)[-6000:]
    return result.stdout + result.stderr


def expect_refusal(*arguments: str, inventory: str = "inventory.py", **environment: str) -> str:
    """Run pyinfra, assert that it exits with code 1, and return its output."""
    run = pyinfra(*arguments, "-y", inventory=inventory, **environment)
    assert run.code == 1, f"exit code {run.code}: {run.text[-3000:]}"
    return run.text


def on(name: str, command: str, check: bool = True, timeout: float = 300) -> str:
    return lab("ssh", name, command, check=check, timeout=timeout).strip()


def everywhere(command: str, names: Collection[str] = ADDRESSES) -> dict[str, str]:
    with ThreadPoolExecutor(len(names)) as pool:
        return dict(zip(names, pool.map(lambda name: on(name, command), names), strict=True))


def boot_packaged_nodes(suite: str) -> None:
    """Replace the nodes with unconfigured ones that already have the packages, which saves installing them."""
    if (lifecycle.get_running_suite(), get_current_variant().name) == (suite, PACKAGED):
        lab("reset")  # `up` would keep the current nodes
    else:
        lab("up", "--suite", suite, "--variant", PACKAGED, timeout=900)
    everywhere("systemctl stop mariadb")  # Debian starts it at boot, and the deploy refuses to stop it


def get_active_address() -> str:
    """Return the address that marks the active node in the lab's current topology."""
    return {topology.PUBLIC: topology.PUBLIC_VIP, topology.ROUTED: MARKER_ADDRESS}.get(topology.get_topology(), VIP)


def find_active_node(names: Collection[str] = ADDRESSES) -> str:
    """Return the node that has the virtual IP. Raises StopIteration if there is none."""
    counts = everywhere(f"ip -4 -o address show | grep -cF ' {get_active_address()}/' || :", names)
    return next(name for name, count in counts.items() if count == "1")


# The directories that a deploy, packages, their scripts or their daemons may write to.
_FIND_ARGUMENTS = (
    "/ -xdev ( -path /proc -o -path /sys -o -path /dev -o -path /run -o -path /tmp -o -path /usr/share -o -path "
    "/usr/lib -o -path /var/cache/apt -o -path /var/lib/apt -o -path /var/lib/dpkg -o -path /var/lib/systemd -o -path "
    "/var/log/journal -o -path /var/tmp ) -prune -o -print"
)


def list_node_files() -> dict[str, set[str]]:
    """Return the paths on every node, except for runtime files and apt's own data."""
    outputs = everywhere("find " + _FIND_ARGUMENTS.replace("(", "\\(").replace(")", "\\)"))
    return {name: set(text.splitlines()) for name, text in outputs.items()}


def get_testinfra_host(name: str) -> Host:
    """Return a testinfra host for root on the node, using the shared SSH connection if it is still open."""
    on(name, "true", check=False)
    config = Path(f"/run/webha-lab/{name}.ssh_config")
    config.write_text(
        "Host *\n  ProxyCommand ip netns exec webha-lab socat - TCP4:%h:%p\n  StrictHostKeyChecking yes\n"
        "  UserKnownHostsFile /run/webha-lab/known_hosts\n  IdentityFile /var/lib/webha-lab/keys/id_ed25519\n"
        "  LogLevel ERROR\n"
        f"  SetEnv WEBHA_LAB=1\n  ControlPath {access.get_control_socket_path(_BY_NAME[name])}\n"
    )
    return testinfra.get_host(f"ssh://root@{ADDRESSES[name]}", ssh_config=str(config), controlpersist=0)


def wait_until(condition: Callable[[], bool], seconds: float, description: str, pause: float = 1) -> float:
    """Wait until ``condition`` holds; return how long that took."""
    start_time = time.monotonic()
    while not condition():
        assert time.monotonic() - start_time < scale_timeout(seconds), (
            f"after {scale_timeout(seconds)} s still not: {description}"
        )
        time.sleep(pause)
    return time.monotonic() - start_time


def wait_for_deploy_lock() -> None:
    """Wait until a deploy that was started in the background holds the cluster's lock."""
    wait_until(lambda: "deploy.py" in on("nodoha3", "cat /var/lib/webha/lock", check=False), 60, "the deploy's lock")


def page() -> str:
    if topology.get_topology() == topology.PUBLIC:
        outside = ("ip", "netns", "exec", topology.OUTSIDE_NAMESPACE)
        return lab("run", *outside, "curl", "-s", "-m", "30", f"http://{topology.PUBLIC_VIP}/", check=False)
    return lab("run", "curl", "-s", "-b", CACHE_BYPASS_COOKIE, "-m", "30", f"http://{VIP}/", check=False)


_STATE_COMMAND = (
    'mariadb -NBe "SHOW STATUS WHERE Variable_name IN '
    "('wsrep_cluster_size','wsrep_local_state_comment','wsrep_cluster_status')\" | cut -f2;"
    f"findmnt -n -o FSTYPE --mountpoint {DOCROOT}; timeout 5 stat -t {DOCROOT}/index.php >/dev/null && echo readable"
)


def find_resource_problem(xml: str) -> str:
    """Return the problem that ``crm_mon --output-as=xml`` shows, or an empty string.

    The web server may be a primitive that runs with the virtual IP, or a clone on every node.
    """
    if not xml.lstrip().startswith("<"):
        return "crm_mon does not answer"
    root = ElementTree.fromstring(xml)  # noqa: S314 -- output of a lab node
    online = {
        node.get("name")
        for node in root.findall("nodes/node")
        if node.get("online") == "true"
        and not {"true"} & {node.get(flag) for flag in ("standby", "pending", "unclean")}
    }
    if online != set(ADDRESSES):
        return f"online: {sorted(map(str, online))}"
    failed = {
        resource.get("id")
        for resource in root.iter("resource")
        if "true" in (resource.get("failed"), resource.get("blocked"))
    }
    if failed:
        return f"failed: {sorted(map(str, failed))}"
    cloned = any(resource.get("id", "").startswith("WebServer") for resource in root.findall(".//clone//resource"))
    active: dict[str, list[str]] = {"HA_VIP": [], "WebServer": []}
    for resource in root.iter("resource"):
        if resource.get("active") == "true" and resource.get("role") == "Started":
            nodes = [str(node.get("name")) for node in resource.findall("node")]
            active.setdefault(resource.get("id", "").split(":")[0], []).extend(nodes)
    expected = sorted(ADDRESSES) if cloned else active["HA_VIP"]
    if len(active["HA_VIP"]) != 1 or sorted(active["WebServer"]) != expected:
        return f"active: {active}"
    return ""


def find_health_problem(*, needs_page: bool = True) -> str:
    """Return the reason why the cluster is not healthy, or an empty string."""
    try:
        with ThreadPoolExecutor(len(ADDRESSES)) as pool:
            states = list(pool.map(lambda name: on(name, _STATE_COMMAND, check=False, timeout=30), ADDRESSES))
        for name, state in zip(ADDRESSES, states, strict=True):
            if sorted(state.split()) != ["3", "Primary", "Synced", "fuse.glusterfs", "readable"]:
                return f"{name}: {state.split()}"
        problem = find_resource_problem(on("nodoha", "crm_mon -1 --output-as=xml", check=False, timeout=30))
        return problem or ("" if not needs_page or "<title>" in page() else "no page at the VIP")
    except subprocess.TimeoutExpired as error:
        return f"no answer within {error.timeout:.0f} s: {error.cmd[-1]}"


def find_gluster_problem() -> str:
    """Return Gluster's pending heals or disconnected peers, or an empty string."""
    pending_heals = on("nodoha", "gluster volume heal fs_ha statistics heal-count", check=False, timeout=30)
    if pending_heals.count("Number of entries: 0") != len(ADDRESSES):
        return f"to heal: {pending_heals}"
    pools = {name: on(name, "gluster pool list", check=False, timeout=30) for name in ADDRESSES}
    return next(
        (f"{name}: {output}" for name, output in pools.items() if output.count("Connected") != len(ADDRESSES)), ""
    )


def wait_for_healthy_cluster(seconds: float = 120) -> float:
    """Wait until the cluster is healthy and Gluster has no pending heals, and return how long that took."""
    start_time = time.monotonic()
    while problem := find_health_problem() or find_gluster_problem():
        assert time.monotonic() - start_time < scale_timeout(seconds), (
            f"after {scale_timeout(seconds)} s still not healthy: {problem}\n"
            + on("nodoha", "timeout 20 gluster volume heal fs_ha info | head -40", check=False, timeout=40)
        )
        time.sleep(scale_timeout(1))  # each check takes CPU time from the nodes
    return time.monotonic() - start_time


def wait_after_boot(seconds: float = 120) -> None:
    """Wait until all nodes are ready. Until then, the virtual IP can still move to the node that is ready first."""
    wait_for_healthy_cluster(seconds)
    query = f"attrd_updater -QA -n webha-ready | grep -c 'value=.{MAX_READY_SCORE}' || :"
    wait_until(lambda: int(on("nodoha", query)) == len(ADDRESSES), 60, "all nodes are ready")
    on("nodoha", "crm_resource --wait")


def use_own_disks(file_system: str | None = None) -> None:
    """Make the deployed cluster's power cuts lose unsynced data. By default, nodes keep a disk that they have."""
    with lifecycle.lock_lab():
        lifecycle.ensure_own_disks(file_system)
    wait_after_boot(240)
    disk.sync_disks(*NODES)


def disable_update_checks(folder: Path) -> None:
    """Keep the cluster of a new project folder from contacting drupal.org and wordpress.org."""
    with (folder / "group_data/all.py").open("a") as settings:
        settings.write("update_checks = False\n")
