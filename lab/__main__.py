"""The subcommands of script/lab."""

import argparse
import contextlib
import os
import shlex
import signal
import sys
import time
from collections.abc import Iterator
from types import FrameType

from lab import (
    access,
    cloud,
    disk,
    disk_faults,
    gateway,
    lifecycle,
    network,
    node,
    packet_loss,
    paths,
    power,
    reference,
    saves,
    topology,
    vm,
)
from lab.layout import CLOUD, NODES, SPARES, SUITES, LabError, Node, has_kvm
from lab.variant import PLAIN, VARIANTS, get_current_variant

_NODES_BY_NAME = {lab_node.name: lab_node for lab_node in (*NODES, *SPARES, CLOUD)}


def start_lab(suite: str | None, variant: str | None, with_cloud: bool, vms: list[tuple[str, str]]) -> None:
    lifecycle.require_host_programs()
    with lifecycle.lock_lab():
        running_suite = lifecycle.get_running_suite()
        desired = (suite or running_suite or SUITES[0], variant or get_current_variant().name)
        kinds = dict(vms) if vms or suite or variant else vm.get_kinds()
        kinds = {name: kind for name, kind in kinds.items() if kind != vm.CONTAINER}
        if running_suite is None:
            lifecycle.create_lab(desired[0], VARIANTS[variant or PLAIN], dict(vms))
        elif desired == (running_suite, get_current_variant().name) and kinds == vm.get_kinds():
            lifecycle.clear_faults()
        elif desired == (running_suite, get_current_variant().name):
            print("lab: switching to other kinds of machine: the current nodes are deleted", file=sys.stderr)
            lifecycle.create_lab(desired[0], VARIANTS[desired[1]], kinds)
        else:
            before, after = (
                " ".join(name for name in names if name != PLAIN)
                for names in ((running_suite, get_current_variant().name), desired)
            )
            print(f"lab: switching from {before} to {after}: the {before} nodes are gone", file=sys.stderr)
            lifecycle.create_lab(desired[0], VARIANTS[desired[1]], kinds)
        if with_cloud and not cloud.is_enabled():
            lifecycle.add_cloud()
    print_status()


def stop_lab() -> None:
    lifecycle.require_host_programs()
    with lifecycle.lock_lab():
        lifecycle.destroy_lab()
    print("lab: down")


def reset_lab() -> None:
    with _lock_running_lab():
        start_time = time.monotonic()
        lifecycle.reset_nodes(str(lifecycle.get_running_suite()))
    print(f"lab: three bare nodes in {time.monotonic() - start_time:.1f} s")


def save_cluster(requested_name: str | None) -> None:
    with _lock_running_lab():
        start_time = time.monotonic()
        name = requested_name or saves.compute_save_name(str(lifecycle.get_running_suite()), get_current_variant().name)
        lifecycle.save_cluster(name)
    print(f"lab: kept as {name}, and started from it, in {time.monotonic() - start_time:.1f} s")


def load_cluster(requested_name: str | None) -> None:
    lifecycle.require_host_programs()
    with lifecycle.lock_lab():
        start_time = time.monotonic()
        name = requested_name or saves.compute_save_name(
            lifecycle.get_running_suite() or SUITES[0], get_current_variant().name
        )
        lifecycle.load_cluster(name)
    print(f"lab: the nodes of {name} in {time.monotonic() - start_time:.1f} s")


def print_status() -> int:
    lifecycle.require_host_programs()
    suite = lifecycle.get_running_suite()
    if suite is None:
        print("lab: down (script/lab up)")
        return 1
    variant = get_current_variant()
    print(f"lab: up, Debian {suite}" + (f", {variant.name}: {variant.about}" if variant.name != PLAIN else ""))
    for lab_node in (*NODES, *filter(node.is_on, SPARES), *[CLOUD] * cloud.is_enabled()):
        address = f"{lab_node.instance.address} in the cloud" if lab_node.instance else lab_node.address
        print(f"  {lab_node.name:8} {address}  {_describe_node_state(lab_node)}")
    if paths.read_conditions().list_paths():
        print(f"network: {paths.read_conditions()}")
    print(f"page: {gateway.get_page_url()}")
    if arguments := topology.list_data_arguments():
        print(f"topology {topology.get_topology()}; give pyinfra: {shlex.join(arguments)}")
    return 0


def change_topology(name: str) -> None:
    with _lock_running_lab():
        for lab_node in NODES:
            access.close_shared_connection(lab_node)
        lifecycle.change_topology(name)
    print_status()


def plug_node(lab_node: Node, port: str) -> None:
    with _lock_running_lab(lab_node):
        cloud.plug_node(lab_node, port)


def _describe_node_state(lab_node: Node) -> str:
    if not node.is_on(lab_node):
        return "off"
    labels = [
        "paused" if node.get_machine_cgroup(lab_node).is_frozen() else "on",
        "unplugged" if lab_node.isolation_marker.exists() else "plugged in",
    ]
    if lab_node.vm_kind:
        labels.append(f"{lab_node.vm_kind} VM ({'KVM' if has_kvm() else 'emulated'})")
    if file_system := disk.get_file_system(lab_node):
        labels.append(f"{'stalled ' * lab_node.disk_fault_script.exists()}{file_system} disk")
    return ", ".join([*labels, "loses packets"] if packet_loss.has_loss_rules(lab_node) else labels)


def cut(lab_nodes: list[Node]) -> None:
    with contextlib.ExitStack() as stack:
        for lab_node in lab_nodes:
            stack.enter_context(_lock_running_lab(lab_node))
        marked = [lab_node.name for lab_node in lab_nodes if lab_node.has_own_disk and node.is_on(lab_node)]
        lost_markers = power.cut_power(*lab_nodes)
    for name, is_lost in lost_markers.items():
        outcome = "; its unsynced marker was lost" if is_lost else "; its unsynced marker survived"
        print(f"lab: {name} has lost power{outcome if name in marked else ''}")


def create_disks(file_system: str, lab_nodes: list[Node]) -> None:
    with _lock_running_lab():
        for lab_node in lab_nodes:
            if not lab_node.disk.exists():
                raise LabError(f"{lab_node.name} does not exist: script/lab renew {lab_node.name}")
        lifecycle.ensure_own_disks(file_system, lab_nodes or NODES)
    print_status()


def create_snapshot(lab_node: Node, name: str) -> None:
    with _lock_running_lab(lab_node):
        disk.create_snapshot(lab_node, name)
    print(f"lab: the disk of {lab_node.name} is saved as {name!r}")


def revert_to_snapshot(lab_node: Node, name: str) -> None:
    with _lock_running_lab(lab_node):
        disk.revert_to_snapshot(lab_node, name)
    print(f"lab: {lab_node.name} is off, and its disk is reverted to {name!r}: script/lab boot {lab_node.name}")


def boot(lab_node: Node) -> None:
    with _lock_running_lab(lab_node):
        lifecycle.boot_node(lab_node)
    print(f"lab: {lab_node.name} is on")


def replace_node(lab_node: Node, kind: str | None) -> None:
    with _lock_running_lab(lab_node):
        start_time = time.monotonic()
        lifecycle.replace_node(lab_node, kind)
    print(f"lab: {lab_node.name} is another machine, and bare, after {time.monotonic() - start_time:.1f} s")


def copy_site_to_reference(site: str) -> None:
    if not node.is_on(reference.SERVER):
        replace_node(reference.SERVER, None)
    served_dir = reference.copy_site(site)
    print(f"lab: {reference.SERVER.name} serves a copy of the site at {reference.SERVER.address}, from {served_dir}")


def isolate(lab_node: Node) -> None:
    with _lock_running_lab(lab_node):
        node.set_cable(lab_node, plugged=False)
    print(f"lab: {lab_node.name} is unplugged from the network")


def rejoin(lab_node: Node) -> None:
    with _lock_running_lab(lab_node):
        node.set_cable(lab_node, plugged=True)
    print(f"lab: {lab_node.name} is plugged into the network")


def pause(lab_node: Node) -> None:
    with _lock_running_lab(lab_node):
        if not node.is_on(lab_node):
            raise LabError(f"{lab_node.name} is off: script/lab boot {lab_node.name}")
        node.pause_node(lab_node)
    print(f"lab: {lab_node.name} stands still")


def resume(lab_node: Node) -> None:
    with _lock_running_lab(lab_node):
        node.resume_node(lab_node)
    print(f"lab: {lab_node.name} goes on")


def stall_disk(lab_node: Node, seconds: float, iops: int, freezes: bool) -> None:
    with _lock_running_lab(lab_node):
        disk_faults.start_fault(lab_node, seconds, iops=iops, freezes=freezes)
    print(f"lab: the disk of {lab_node.name} {'is slow' if iops else 'hangs'} for {seconds:g} s")


def unstall(lab_node: Node) -> None:
    with _lock_running_lab(lab_node):
        node.lift_disk_fault(lab_node)
    print(f"lab: the disk of {lab_node.name} works")


def drop_packets(rule: packet_loss.LossRule) -> None:
    with _lock_running_lab():
        for lab_node in _NODES_BY_NAME.values():
            access.close_shared_connection(lab_node)
        packet_loss.add_loss_rule(rule)
    print(f"lab: packets from {rule.source} to {rule.target} get lost")


def set_network_conditions(conditions: paths.Conditions) -> None:
    with _lock_running_lab():
        paths.set_conditions(conditions)
    print(f"lab: {conditions}")


def undrop(lab_node: Node) -> None:
    with _lock_running_lab():
        packet_loss.remove_loss_rules(lab_node)
    print(f"lab: packets from and to {lab_node.name} arrive")


@contextlib.contextmanager
def _lock_running_lab(lab_node: Node | None = None) -> Iterator[None]:
    """Lock the whole lab, or only one node, and raise LabError if the lab is down."""
    lifecycle.require_host_programs()
    with lifecycle.lock_lab(lab_node):
        if lifecycle.get_running_suite() is None:
            raise LabError("the lab is down: script/lab up")
        if lab_node is CLOUD and not cloud.is_enabled():
            raise LabError("the lab has no cloud: script/lab up --cloud")
        if lab_node:
            access.close_shared_connection(lab_node)
        yield


def exec_command(command: list[str], environment: dict[str, str] | None = None) -> None:
    """Replace this process with ``command``, a complete argument list. Never returns."""
    lifecycle.require_host_programs()
    network.require_hub()
    os.execvpe(command[0], command, environment or dict(os.environ))  # noqa: S606  # the user supplies the command


# These functions are looked up by name, so each must be named after its subcommand.
_NODE_COMMANDS = {handler.__name__: handler for handler in (boot, isolate, rejoin, pause, resume, undrop, unstall)}


def _parse_vm_option(text: str) -> tuple[str, str]:
    name, _, kind = text.partition("=")
    names, kinds = [node.name for node in NODES], (*vm.KINDS, vm.CONTAINER)
    if name not in names or kind not in kinds:
        raise argparse.ArgumentTypeError(f"expected {'|'.join(names)}={'|'.join(kinds)}, got {text!r}")
    return name, kind


def _parse_mtu_option(text: str) -> tuple[str, int]:
    name, _, size = text.partition("=")
    if name not in paths.MACS or not size.isdecimal():
        raise argparse.ArgumentTypeError(f"expected {'|'.join(paths.MACS)}=BYTES, got {text!r}")
    return name, int(size)


def _parse_milliseconds(text: str) -> float:
    if not text.replace(".", "", 1).isdecimal():
        raise argparse.ArgumentTypeError(f"expected a number of milliseconds, got {text!r}")
    return float(text)


def _add_network_parser(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    subparser = subparsers.add_parser(
        "network", help="add delay, jitter or a smaller MTU; without options, remove them"
    )
    for option, help_text in (
        ("--delay", "the round-trip time between the nodes"),
        ("--control-delay", "the round-trip time of SSH"),
        ("--jitter", "how far each of these delays varies in both directions"),
    ):
        subparser.add_argument(option, type=_parse_milliseconds, default=0, metavar="MS", help=help_text)
    help_text = f"silently drop larger packets between NODE and the others, or those of SSH with {paths.CONTROL}=BYTES"
    subparser.add_argument(
        "--mtu", type=_parse_mtu_option, action="append", default=[], metavar="NODE=BYTES", help=help_text
    )


def _select_nodes(names: list[str]) -> list[Node]:
    """Return each named node once, in a fixed order, so that two commands cannot deadlock on the nodes' locks."""
    if unknown := sorted(set(names) - set(_NODES_BY_NAME)):
        raise LabError(f"there is no node {unknown[0]}; expected one of {', '.join(_NODES_BY_NAME)}")
    return [lab_node for name, lab_node in _NODES_BY_NAME.items() if name in names]


def _add_disk_parsers(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    subparser = subparsers.add_parser("disks", help="give nodes their own disks, so that a cut loses unsynced data")
    subparser.add_argument("file_system", choices=disk.FILE_SYSTEMS)
    subparser.add_argument("nodes", nargs="*", metavar="NODE", help="default: all three")
    subparser = subparsers.add_parser("stall", help="make a node's own disk hang or be slow for a time")
    subparser.add_argument("node", choices=_NODES_BY_NAME, metavar="NODE")
    subparser.add_argument("--seconds", type=float, default=180, help="default: 180")
    method = subparser.add_mutually_exclusive_group()
    method.add_argument("--iops", type=int, default=0, choices=range(1, 10001), metavar="N", help="writes a second")
    method.add_argument("--freeze", action="store_true", help="hold all writes, not only those that a process awaits")
    subparser = subparsers.add_parser("cut", help="cut the power of one or more nodes at the same instant")
    subparser.add_argument("nodes", nargs="+", choices=_NODES_BY_NAME, metavar="NODE")
    for name, help_text in (
        ("snapshot", "take a snapshot of a node's own disk"),
        ("revert", "turn a node off, and revert its disk to a snapshot"),
    ):
        subparser = subparsers.add_parser(name, help=help_text)
        subparser.add_argument("node", choices=_NODES_BY_NAME, metavar="NODE")
        subparser.add_argument("name", nargs="?", default=disk.DEFAULT_SNAPSHOT, metavar="NAME")


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/lab", description="Three real Debian nodes on this machine.")
    subparsers = parser.add_subparsers(dest="verb", required=True, metavar="VERB")
    subparser = subparsers.add_parser("up", help="build the lab, or bring back what is off or unplugged")
    subparser.add_argument("--suite", choices=SUITES, help=f"default: what is up, or {SUITES[0]}")
    subparser.add_argument(
        "--variant", choices=VARIANTS, help=f"machines of another kind; default: what is up, or {PLAIN}"
    )
    subparser.add_argument(
        "--cloud", action="store_true", help="and an OpenStack: Debian's own Keystone, Neutron and OVN"
    )
    subparser.add_argument(
        "--vm",
        type=_parse_vm_option,
        action="append",
        default=[],
        metavar="NODE=KIND",
        help=f"run NODE as a virtual machine ({' or '.join(vm.KINDS)}); repeatable; the other nodes are containers",
    )
    subparsers.add_parser("down", help="leave nothing running; images, packages and keys are kept for the next time")
    subparsers.add_parser("status", help="what is up; exit code 1 if the lab is down")
    subparsers.add_parser("reset", help="three bare nodes again, of the same suite and variant")
    subparser = subparsers.add_parser("topology", help="rewire the network; all nodes lose power and boot again")
    subparser.add_argument("name", choices=topology.TOPOLOGIES)
    subparser = subparsers.add_parser("plug", help="boot a node as an instance of the lab's OpenStack, until a reset")
    subparser.add_argument("node", choices=_NODES_BY_NAME, metavar="NODE")
    subparser.add_argument("port", metavar="PORT", help="the name or ID of a port in the cloud 'lab'")
    subparser = subparsers.add_parser(
        "reference", help="copy the deployed site to a single stock Debian server, nodoha5"
    )
    subparser.add_argument("site", nargs="?", default="main", metavar="SITE")
    subparser = subparsers.add_parser(
        "run", help="run a command in the lab's network with the project's virtual environment"
    )
    subparser.add_argument("command", nargs=argparse.REMAINDER)
    for name, help_text in (
        ("save", "keep the cluster that is deployed; NAME: by default what this checkout deploys"),
        ("load", "have a cluster that was kept, by a boot in place of a deploy"),
    ):
        subparsers.add_parser(name, help=help_text).add_argument("name", nargs="?", metavar="NAME")
    _add_disk_parsers(subparsers)
    _add_network_parser(subparsers)
    node_command_help = {
        "ssh": "log in to a node as root, or run a command there",
        "boot": "turn a node on",
        "renew": "put another machine, a bare one, in the place of a node",
        "isolate": "unplug a node from the network",
        "rejoin": "plug it in again",
        "pause": "freeze every process of a node at once, as a hypervisor does",
        "resume": "let it go on",
        "unstall": "make a node's disk work again",
        "undrop": "lose no more packets from or to a node (so does boot)",
    }
    for name, help_text in node_command_help.items():
        subparser = subparsers.add_parser(name, help=help_text)
        subparser.add_argument("node", choices=_NODES_BY_NAME, metavar="NODE")
        if name == "renew":
            subparser.add_argument(
                "--vm", choices=(*vm.KINDS, vm.CONTAINER), help="the new machine's kind; default: the same"
            )
        if name == "ssh":
            subparser.add_argument("command", nargs=argparse.REMAINDER)
    subparser = subparsers.add_parser("drop", help="lose the packets from a node to another, not those the other way")
    for name in ("node", "other"):
        subparser.add_argument(
            name,
            choices=(*_NODES_BY_NAME, packet_loss.ALL_NODES),
            metavar=name.upper(),
            help=f"a node or {packet_loss.ALL_NODES}",
        )
    subparser.add_argument("--port", type=int, help="only UDP packets to this port")
    subparser.add_argument("--percent", type=int, choices=range(1, 101), default=100, metavar="N", help="only so many")
    arguments = parser.parse_args()
    if arguments.verb == "drop" and arguments.node == arguments.other:
        parser.error("drop what? NODE and OTHER are the same")
    if arguments.verb == "run" and not arguments.command:
        parser.error("run what? script/lab run CMD...")
    return arguments


def _dispatch_subcommand(arguments: argparse.Namespace) -> int:
    match arguments.verb:
        case "up":
            start_lab(arguments.suite, arguments.variant, arguments.cloud, arguments.vm)
        case "down" | "reset":
            {"down": stop_lab, "reset": reset_lab}[arguments.verb]()
        case "plug":
            plug_node(_NODES_BY_NAME[arguments.node], arguments.port)
        case "reference":
            copy_site_to_reference(arguments.site)
        case "status":
            return print_status()
        case "save" | "load" | "topology":
            {"save": save_cluster, "load": load_cluster, "topology": change_topology}[arguments.verb](arguments.name)
        case "run":
            exec_command(network.build_hub_command(*arguments.command), access.build_environment())
        case "ssh":
            exec_command(access.build_ssh_command(_NODES_BY_NAME[arguments.node], *arguments.command))
        case _:
            _dispatch_node_subcommand(arguments)
    return 0


def _dispatch_node_subcommand(arguments: argparse.Namespace) -> None:
    match arguments.verb:
        case "cut":
            cut(_select_nodes(arguments.nodes))
        case "disks":
            create_disks(arguments.file_system, _select_nodes(arguments.nodes))
        case "stall":
            stall_disk(_NODES_BY_NAME[arguments.node], arguments.seconds, arguments.iops, arguments.freeze)
        case "snapshot":
            create_snapshot(_NODES_BY_NAME[arguments.node], arguments.name)
        case "revert":
            revert_to_snapshot(_NODES_BY_NAME[arguments.node], arguments.name)
        case "renew":
            replace_node(_NODES_BY_NAME[arguments.node], arguments.vm)
        case "network":
            set_network_conditions(
                paths.Conditions(arguments.delay, arguments.jitter, arguments.control_delay, dict(arguments.mtu))
            )
        case "drop":
            drop_packets(packet_loss.LossRule(arguments.node, arguments.other, arguments.port, arguments.percent))
        case verb:
            _NODE_COMMANDS[verb](_NODES_BY_NAME[arguments.node])


def _exit_on_signal(signal_number: int, _frame: FrameType | None) -> None:
    """Raise SystemExit on a termination signal, so that cleanup handlers still run."""
    sys.exit(128 + signal_number)


def main() -> int:
    for signal_number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, _exit_on_signal)
    try:
        return _dispatch_subcommand(_parse_arguments())
    except LabError as error:
        print(f"lab: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:  # the reader closed the pipe, as `| head` does
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0


if __name__ == "__main__":
    sys.exit(main())
