"""Actions on nodes: power, cables and daemons. Each action gets the target node and the other two."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from lab import node as power
from lab.patience import scale_timeout
from tests.faults.node_commands import BY_NAME, map_nodes, query_node, try_lab_command


class NotDoneError(Exception):
    """A fault could not be injected or repaired."""


@dataclass
class Scene:
    """The nodes' roles in one run of a fault. Actions add their remarks to ``notes``."""

    node: str
    others: tuple[str, ...]
    deploy: tuple[str, ...] = ()
    notes: list[str] = field(default_factory=list)

    @property
    def all(self) -> tuple[str, ...]:
        """Every node, the target first."""
        return (self.node, *self.others)


Action = Callable[[Scene], None]


def do_nothing(_scene: Scene) -> None:
    """Do nothing: the cluster must recover by itself."""


def run(*commands: str) -> Action:
    """Return an action that runs the commands on the target node, in order."""

    def act(scene: Scene) -> None:
        for command in commands:
            query_node(scene.node, command)

    return act


def run_on_two(command: str) -> Action:
    """Return an action that runs the command on the target node and one other node at the same time."""

    def act(scene: Scene) -> None:
        map_nodes(scene.all[:2], lambda name: query_node(name, command))

    return act


def lab(subcommand: str, *arguments: str) -> Action:
    """Return an action that runs a script/lab command. ``node`` stands for the target, ``other`` for the next node."""

    def act(scene: Scene) -> None:
        names = {"node": scene.node, "other": scene.others[0]}
        run_lab_command(subcommand, *(names.get(argument, argument) for argument in arguments or ("node",)))

    return act


def in_sequence(*actions: Action) -> Action:
    """Return an action that runs the given actions in order."""

    def act(scene: Scene) -> None:
        for action in actions:
            action(scene)

    return act


def run_lab_command(*arguments: str) -> None:
    """Run a script/lab command. Raise NotDoneError if it fails."""
    error = try_lab_command(*arguments)
    if error:
        raise NotDoneError(error)


def power_off(scene: Scene) -> None:
    """Shut the target node down cleanly, and wait until it is off."""
    shut_down(scene.node)


def shut_down(name: str, timeout: float = 120) -> None:
    """Shut a node down cleanly, and wait until it is off."""
    query_node(name, "systemctl poweroff")
    wait(lambda: not power.is_on(BY_NAME[name]), timeout, f"{name} is off")


def boot(scene: Scene) -> None:
    """Power on the target node."""
    turn_on(scene, scene.node)


def boot_all(scene: Scene) -> None:
    """Power on all nodes that are off, the target last."""
    turn_on(scene, *reversed(scene.all))


def turn_on(scene: Scene, *names: str) -> None:
    """Power on the nodes in order, two seconds apart. One node may wait for another before it accepts logins."""

    def boot_after_delay(position: int, name: str) -> str:
        time.sleep(2.0 * position)
        return try_lab_command("boot", name)

    with ThreadPoolExecutor(len(names)) as pool:
        scene.notes += filter(None, pool.map(boot_after_delay, range(len(names)), names))


def wait(condition: Callable[[], bool], seconds: float, description: str, pause: float = 0.2) -> float:
    """Wait until the condition holds, and return the elapsed seconds."""
    begin, timeout = time.monotonic(), scale_timeout(seconds)
    while not condition():
        if time.monotonic() - begin > timeout:
            raise NotDoneError(f"timed out after {timeout:.0f} s waiting for: {description}")
        time.sleep(scale_timeout(pause))  # each check takes CPU time from the nodes
    return time.monotonic() - begin
