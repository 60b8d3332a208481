"""Faults of more than one step."""

import re
import subprocess

from lab import disk, limits, visitor
from lab.layout import VIP, LabError, run_command
from tests.faults import node_commands
from tests.faults.fault_actions import NotDoneError, Scene, boot, run_lab_command, shut_down, turn_on, wait
from tests.faults.node_commands import BY_NAME, query_node
from tests.lab.nodes import ADDRESSES, find_health_problem, get_active_address, pyinfra, start

SLOW_CPU_SHARE = 0.03  # of a core
_STOP = (
    "systemctl stop webha-galera-keeper; timeout 30 systemctl stop mariadb; "
    "systemctl kill -s KILL mariadb 2>/dev/null || :"
)
_HEALING = (
    "timeout 15 gluster volume heal fs_ha statistics heal-count | awk '/^Number of entries:/ {n += $NF} END {print "
    "n+0}'"
)


def find_active_node() -> str | None:
    """Return the node that has the virtual IP, or None unless exactly one has it."""
    vip_query = f"ip -4 -o address show | grep -c ' {get_active_address()}/'"
    active_nodes = [
        name
        for name, count in node_commands.map_nodes(ADDRESSES, lambda name: query_node(name, vip_query)).items()
        if count == "1"
    ]
    return active_nodes[0] if len(active_nodes) == 1 else None


def power_cut_two(scene: Scene) -> None:
    """Cut the power of the target node and one other."""
    run_lab_command("cut", scene.node, scene.others[0])


def power_cut_all(scene: Scene) -> None:
    """Cut the power of all three nodes at the same instant."""
    run_lab_command("cut", *scene.all)


def power_cut_all_and_one_stays_away(scene: Scene) -> None:
    """Cut the power of all nodes, and boot all except the target, which was the active node."""
    power_cut_all(scene)
    turn_on(scene, *scene.others)


def follow_status_advice(scene: Scene) -> None:
    """Bootstrap Galera as the status advises, unless the two nodes have recovered. Then boot the third.

    After a manual bootstrap, the third node's Galera state is deleted first.
    """
    primary = "mariadb -NBe \"SHOW STATUS LIKE 'wsrep_cluster_status'\" | grep -c Primary"
    if any(query_node(name, f"timeout 5 {primary}") == "1" for name in scene.others):
        scene.notes.append("two nodes came back by themselves, without the third")
        boot(scene)
        return
    advice = parse_bootstrap_advice(node_commands.status()[1])
    if advice is None:
        boot(scene)
        raise NotDoneError("the status names no node for galera_new_cluster")
    name, command = advice
    node_commands.map_nodes(scene.others, lambda survivor: query_node(survivor, _STOP, 120))
    query_node(name, command, 120)
    for other in scene.others:
        query_node(other, "systemctl start mariadb", 120)
    node_commands.map_nodes(scene.others, lambda survivor: query_node(survivor, "systemctl start webha-galera-keeper"))
    scene.notes.append(f"by hand on {name}: {command}")
    (BY_NAME[scene.node].root / "var/lib/mysql/grastate.dat").unlink()
    boot(scene)


def parse_bootstrap_advice(text: str) -> tuple[str, str] | None:
    """Return the node and the galera_new_cluster command that the status advises."""
    match = re.search(r'on (nodoha\d?) "((?:sed|rm) [^"]*galera_new_cluster)"', text)
    return (match[1], match[2]) if match else None


def shut_down_all(scene: Scene) -> None:
    """Shut the nodes down one at a time."""
    for name in scene.all:
        shut_down(name)


def power_cut_twice(scene: Scene) -> None:
    """Cut the active node's power. When it is back, but not yet healed, cut that of the node that took over."""
    run_lab_command("cut", scene.node)
    wait(lambda: find_active_node() is not None, 60, "somebody else holds the virtual IP", 1)
    boot(scene)
    second = find_active_node()
    if second is None or second == scene.node:
        raise NotDoneError(f"the virtual IP is at {second} after the first power cut")
    scene.notes.append(f"second power cut at {second}, with {query_node(second, _HEALING) or '?'} entries to heal")
    run_lab_command("cut", second)


def boot_others(scene: Scene) -> None:
    """Turn on the others; those that are on stay on."""
    turn_on(scene, *scene.others)


def _begin_full_copy(scene: Scene) -> tuple[str, str]:
    """Make the target node rejoin without state. Return the joiner and its donor once the state transfer runs."""
    query_node(
        scene.node, "systemctl stop mariadb; rm -f /var/lib/mysql/grastate.dat; systemctl start --no-block mariadb", 60
    )
    copying = {"donor": ""}

    def is_copying() -> bool:
        sends = node_commands.map_nodes(
            scene.others, lambda name: query_node(name, "pgrep -f '[w]srep_sst_.*--role.donor' | head -1", 5)
        )
        copying["donor"] = next((name for name, output in sends.items() if output), "")
        return bool(copying["donor"])

    wait(is_copying, 40, "a full copy of the database runs", 0.05)
    return scene.node, copying["donor"]


def power_cut_of_the_joiner(scene: Scene) -> None:
    """Cut a node's power while it receives a full state transfer."""
    joiner, donor = _begin_full_copy(scene)
    scene.notes.append(f"{donor} was sending")
    run_lab_command("cut", joiner)


def power_cut_of_the_donor(scene: Scene) -> None:
    """Cut a node's power while it sends a full state transfer."""
    _, donor = _begin_full_copy(scene)
    scene.notes.append(f"power cut at {donor}, the donor")
    run_lab_command("cut", donor)


def power_cut_during_heal(scene: Scene) -> None:
    """Cut a node's power, let it miss many writes, boot it, and cut it again before it has healed."""
    run_lab_command("cut", scene.node)
    query_node(scene.others[0], "sleep 15")
    boot(scene)
    scene.notes.append(f"second power cut with {query_node(scene.others[0], _HEALING) or '?'} entries to heal")
    run_lab_command("cut", scene.node)


def power_cut_during_deploy(scene: Scene) -> None:
    """Cut a node's power during a deploy, which must then end by itself."""
    process = start("deploy.py", "-y", *scene.deploy)
    try:
        process.communicate(timeout=8)
        scene.notes.append("the run was over before the power cut")
    except subprocess.TimeoutExpired:
        run_lab_command("cut", scene.node)
        try:
            process.communicate(timeout=300)
        except subprocess.TimeoutExpired as error:
            process.kill()
            raise NotDoneError("the run does not end after its node lost power") from error
    scene.notes.append(f"the run ended with exit code {process.returncode}")


def boot_and_deploy_again(scene: Scene) -> None:
    """Boot the node. Once the cluster is healthy, the same deploy must succeed."""
    boot(scene)
    wait(lambda: find_health_problem() == "", 240, "whole before the second run", 1)
    second_run = pyinfra("deploy.py", "-y", *scene.deploy)
    if second_run.code != 0:
        raise NotDoneError(f"the second run failed: {second_run.text[-500:]}")
    scene.notes.append("the second run converged")


# Sixteen, each smaller than the database, as PHP's workers are; together three times what is left.
_HOGS = """
import os, time
for _ in range(16):
    if os.fork() == 0:
        kept = []
        for _ in range(96):
            kept.append(b'x' * (1 << 20))
            time.sleep(0.05)
        time.sleep(600)
time.sleep(600)
"""


def exhaust_memory(scene: Scene) -> None:
    """Leave the node 512 MB, and start processes that allocate 1536 MB."""
    try:
        limits.limit_memory(BY_NAME[scene.node], 512)
    except LabError as error:
        raise NotDoneError(str(error)) from error
    query_node(scene.node, f'systemd-run -q --collect --unit=webha-hog python3 -c "{_HOGS}"')


def end_hogs(scene: Scene) -> None:
    """Stop the memory hogs and remove the limit."""
    scene.notes.append("killed for memory, where systemd saw it: " + (_list_oom_kills(scene.node) or "none"))
    query_node(scene.node, "systemctl stop webha-hog")
    limits.remove_memory_limit(BY_NAME[scene.node])


def slow_down(scene: Scene) -> None:
    """Leave the node as little CPU time as a VM gets on a crowded host."""
    limits.limit_cpu(BY_NAME[scene.node], SLOW_CPU_SHARE)


def speed_up(scene: Scene) -> None:
    limits.limit_cpu(BY_NAME[scene.node], None)


def _list_oom_kills(name: str) -> str:
    """Return the node's units that the OOM killer hit in the last three minutes."""
    output = query_node(
        name,
        "journalctl -q --since=-3min -o cat | grep -oE '^[a-z0-9@-]+\\.service: .*(oom|OOM)[^.]*' | sort | uniq -c",
    )
    return " ".join(output.split())


def shrink_disk(scene: Scene) -> None:
    """Give the struck node a disk with 3300 MB left, enough for a deploy, and the virtual IP again."""
    run_lab_command("cut", scene.node)
    disk.limit_disk_size(BY_NAME[scene.node], 3300)
    boot(scene)
    wait(lambda: find_health_problem() == "", 240, "whole with a small disk", 1)
    for state in ("on", "off"):
        for name in scene.others:
            query_node(name, f"crm_standby -v {state}")
        wait(lambda: find_active_node() == scene.node, 30, f"{scene.node} holds the virtual IP")


# The database must need more space than is free. It grows in write sets of 4 MB.
_GROW = (
    'mariadb -e "CREATE TABLE webha_faults.grown (id INT AUTO_INCREMENT PRIMARY KEY, filling LONGBLOB)"; '
    "for i in $(seq 16); do "
    "mariadb -e \"INSERT INTO webha_faults.grown (filling) VALUES (REPEAT('x', 4194304))\"; done"
)


def fill_disk(scene: Scene) -> None:
    """Fill the disk completely, and grow the database by 64 MB."""
    query_node(scene.node, "cat /dev/zero > /var/webha-full")
    query_node(scene.others[0], _GROW, 60)


def free_disk_space(scene: Scene) -> None:
    """Remove the data that filled the disk."""
    query_node(scene.node, "rm /var/webha-full")
    query_node(scene.others[0], 'mariadb -e "DROP TABLE webha_faults.grown"')


def fail_disk(scene: Scene) -> None:
    """Make all writes to the disk fail."""
    disk.simulate_disk_failure(BY_NAME[scene.node])


def power_cycle(scene: Scene) -> None:
    """Power-cycle the node and repair its file system."""
    run_lab_command("cut", scene.node)
    disk.repair_file_system(BY_NAME[scene.node])
    boot(scene)


def claim_the_address(_scene: Scene) -> None:
    """Make a machine outside the cluster take the virtual IP and announce it by ARP."""
    visitor.connect_guest(visitor.STRANGER)
    name = visitor.STRANGER.namespace
    run_command("ip", "-n", name, "address", "add", f"{VIP}/32", "dev", "eth0")
    run_command("ip", "netns", "exec", name, "arping", "-q", "-U", "-c", "3", "-w", "4", "-I", "eth0", VIP)


def disconnect_stranger(_scene: Scene) -> None:
    """Disconnect the machine that took the virtual IP."""
    visitor.remove_guest(visitor.STRANGER)
