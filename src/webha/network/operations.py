"""Operations that check the paths between the nodes, and configure TCP for them."""

import json
from collections.abc import Generator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from pyinfra.context import host

from webha.ground import render, shell
from webha.machine.facts import Files
from webha.machine.operations import Commands, File, build_write_command, select_outdated_files
from webha.network.decisions import find_path_problems
from webha.network.manifest import SYSCTL_PATH
from webha.run import summary
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import NodeRefusedError, NodeRunner, run_in_parallel, run_or_refuse
from webha_node import protocol
from webha_node.network.paths import PathReport

_MEASUREMENT_TIMEOUT_SECONDS = 180


@operation()
def mtu_probing() -> Commands:
    """Make TCP send smaller packets when a path silently drops large ones.

    The administrator's own values in later files of /etc/sysctl.d take precedence.
    """
    content = render.render("network/sysctl.conf.j2")
    file = File(SYSCTL_PATH, content)
    states = read_or_refuse(Files, paths=(SYSCTL_PATH,))
    if not select_outdated_files([file], states):
        host.noop("TCP probes for the MTU")
        return
    # The file gets its final mode last, so that the next run repeats an interrupted one.
    yield build_write_command(replace(file, mode="600"))
    keys = [line.split()[0] for line in content.splitlines() if not line.startswith("#")]
    yield shell.build_command("/lib/systemd/systemd-sysctl", *(f"--prefix={key}" for key in keys))
    yield shell.build_command("chmod", file.mode, SYSCTL_PATH)


@operation()
def require_working_paths(
    nodes: Sequence[str], joining: Sequence[str], corosync_port: int, render_port: int = 0
) -> Generator[Any]:
    """Refuse if a path from or to a joining node blocks a cluster port, or loses full-size packets.

    A long round trip only causes a note. Run this on one node, once all have their programs and firewall rules.

    + nodes: the names of all nodes
    + joining: those that are not members yet
    + corosync_port: Corosync's UDP port
    + render_port: the port of the PHP proxy, or 0
    """
    runner = NodeRunner(_MEASUREMENT_TIMEOUT_SECONDS)

    def measure_from(source: str) -> str:
        peers = [name for name in (nodes if source in joining else joining) if name != source]
        return runner.call_program(source, protocol.MeasurePaths(peers, corosync_port, render_port))

    def check_paths() -> None:
        outputs = run_in_parallel({name: partial(measure_from, name) for name in nodes})
        reports = {
            (source, target): PathReport(**fields)
            for source, output in outputs.items()
            for target, fields in json.loads(output).items()
        }
        causes_by_repair: dict[str, set[str]] = {}
        for problem in find_path_problems(reports, corosync_port):
            if problem.code == "path-slow":
                summary.add_final_note(problem.text)
            else:
                cause, _, repair = problem.text.rpartition(": ")
                causes_by_repair.setdefault(repair, set()).add(cause)
        if causes_by_repair:
            faults = [f"{'; '.join(sorted(causes))}: {repair}" for repair, causes in causes_by_repair.items()]
            raise NodeRefusedError(f"no node has joined, because {'. Also, '.join(faults)}. Then run this again")

    yield from run_or_refuse(check_paths)
