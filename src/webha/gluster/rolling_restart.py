"""Rolling restarts that switch a volume in use to TLS, back to plain connections, or to new keys.

A client connects to each brick separately, and its volfile says for each brick whether to use TLS. glusterd runs the
scripts in its "filter" directory on every volfile that it writes, so a filter can mark the bricks that do not use TLS.
The bricks are restarted one at a time, and all clients are remounted after each, so that they always reach two bricks.
All pending heals finish before the next brick is restarted.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass
from functools import partial

from pyinfra.api.exceptions import PyinfraError

from webha.gluster.facts import (
    CHANGE_GLUSTER_FUNCTION,
    CHANGE_TIMEOUT_SECONDS,
    PLAINTEXT_BRICKS_PATH,
    SECURE_ACCESS_PATH,
    VOLFILE_FILTER_PATH,
    build_peers_connected_condition,
    build_set_options_command,
)
from webha.gluster.manifest import KEEPER_SERVICE, KEEPER_TIMER
from webha.ground import shell
from webha.ground.manifest import MANAGED_HEADER, NODE_ARCHIVE, RUNTIME_DIR, build_program_command
from webha.ground.scripts import load_script
from webha.run import remote
from webha_node.gluster import heal_pause
from webha_node.protocol import DrainAddress
from webha_node.system.hints import TaskHint

_REMOUNT_TIMEOUT_SECONDS = 600  # includes the waits for requests, jobs and a load balancer
SERVER_QUORUM_OPTION = "cluster.server-quorum-type"

# The file at PLAINTEXT_BRICKS_PATH lists the nodes whose bricks do not use TLS. Its second line holds the volume's
# original server quorum type. In a volfile the TLS option comes before the brick's host, so awk buffers each section
# until its end. This text is installed on the nodes as a file.
_VOLFILE_FILTER_SCRIPT = rf"""#!/bin/sh
# {MANAGED_HEADER} (tasks/gluster.py): runs while the volume is on its way between clear and TLS.
case $1 in */vols/@VOLUME@/*) ;; *) exit 0;; esac
clear=" $(head -n 1 {PLAINTEXT_BRICKS_PATH} 2>/dev/null) "; new=$(mktemp)
awk -v clear="$clear" '
/^volume / {{ held = $0; host = ""; client = 0; next }}
held == "" {{ print; next }}
{{ held = held "\n" $0 }}
$1 == "type" && $2 == "protocol/client" {{ client = 1 }}
$1 == "option" && $2 == "remote-host" {{ host = $3 }}
client && $1 == "option" && $2 == "transport.socket.ssl-enabled" {{ sub(/\n[^\n]*$/, "", held) }}
$1 == "end-volume" {{
  kind = "    option transport.socket.ssl-enabled " (index(clear, " " host " ") ? "off" : "on")
  if (client) sub(/type protocol\/client/, "&\n" kind, held)
  print held; held = ""
}}' "$1" > "$new" && cat "$new" > "$1"
rm -f "$new"
"""
_INSTALL_FILTER_SCRIPT = f"""
mkdir -p "$(dirname "$1")" {RUNTIME_DIR}; printf '%s\\n' "$2" "$3" > "$1.new"; sync "$1.new"; mv "$1.new" "$1"; \
cat > {VOLFILE_FILTER_PATH}; chmod 755 {VOLFILE_FILTER_PATH}
for xlator in /usr/lib/*/glusterfs/*/xlator; do
  mkdir -p "${{xlator%/xlator}}/filter"; cp -p {VOLFILE_FILTER_PATH} "${{xlator%/xlator}}/filter/webha"
done
"""
# Filter only the volfiles of clients and the self-heal daemon. A running brick keeps its TLS mode until it is
# restarted.
_FILTER_CLIENT_VOLFILES_SCRIPT = f"""
for file in "/var/lib/glusterd/vols/$1/trusted-$1.tcp-fuse.vol" "/var/lib/glusterd/vols/$1/$1-shd.vol"; do
  [ ! -e "$file" ] || {VOLFILE_FILTER_PATH} "$file"
done
"""
REMOVE_FILTER_SCRIPT = (
    f"rm -f /usr/lib/*/glusterfs/*/filter/webha {VOLFILE_FILTER_PATH}; "
    "rmdir /usr/lib/*/glusterfs/*/filter 2>/dev/null || :"
)
_SET_MANAGEMENT_TLS_SCRIPT = load_script(
    "gluster/set_management_tls", SECURE_ACCESS=SECURE_ACCESS_PATH, MANAGED_HEADER=MANAGED_HEADER
)
_STOP_BRICK_SCRIPT = """
pattern="^/usr/sbin/glusterfsd .*--brick-name $1 "
for i in 1 2 3 4 5 6 7 8 9 10; do pkill -U0 -f "$pattern" || break; sleep 0.3; done
! pgrep -U0 -f "$pattern" >/dev/null || pkill -KILL -f "$pattern"
"""
_PROBE_BRICK_TLS_SCRIPT = load_script("gluster/probe_brick_tls")
_REMOUNT_SCRIPT = f"""
drain_vip() {{ echo '{DrainAddress().encode()}' | {build_program_command(DrainAddress.program)}; }}
release_vip() {{ {build_program_command("departure")}; }}
{load_script("gluster/remount", NODE_ARCHIVE=NODE_ARCHIVE, STATUS_COMMAND=TaskHint("status"))}
"""
_QUERY_VOLUME_SCRIPT = 'timeout 25 gluster --mode=script volume info "$1" 2>&1 || :'
_STOP_SELF_HEAL_DAEMON_SCRIPT = f"pkill -f '{heal_pause.DAEMON_PATTERN}' || :; sleep 0.3"
_CLIENT_CONNECTED_CHECK = """
pid=$(pgrep -U0 -n -f "^/usr/sbin/glusterfs .* $1\\$") || exit 1
[ "$(ss -Htnp state established | grep "pid=$pid," | awk '{ print $4 }' | grep -v ':24007$' | sed 's/:[0-9]*$//' | \
sort -u | grep -c .)" -ge "$2" ]
"""


@dataclass(frozen=True)
class RollingRestart:
    """The steps of a rolling restart of one Gluster volume across its nodes.

    A step that fails raises PyinfraError with the node's error output.
    """

    names: Sequence[str]
    volume: str
    brick: str
    root: str
    unit: str  # name of the docroot's mount unit
    vip: str
    runner: remote.NodeRunner
    nodes_with_brick: Sequence[str] = ()  # empty means all nodes

    @property
    def brick_nodes(self) -> Sequence[str]:
        """The names of the nodes that have a brick."""
        return self.nodes_with_brick or self.names

    def run_on_node(
        self, name: str, script: str, *arguments: str, stdin: str | None = None, seconds: float = CHANGE_TIMEOUT_SECONDS
    ) -> str:
        """Run a shell script on one node and return its output."""
        return self.runner.run(name, shell.build_script(script, *arguments, stdin=stdin), seconds)

    def run_on_nodes(
        self, script: str, *arguments: str, stdin: str | None = None, names: Iterable[str] | None = None
    ) -> dict[str, str]:
        """Run a shell script in parallel on all nodes, or on ``names``, and return each node's output."""
        return remote.run_in_parallel(
            {name: partial(self.run_on_node, name, script, *arguments, stdin=stdin) for name in names or self.names}
        )

    def set_volume_options(self, options: Mapping[str, str]) -> None:
        """Set options on the volume, which makes glusterd rewrite all volfiles."""
        self.runner.run(self.names[0], build_set_options_command(self.volume, options), CHANGE_TIMEOUT_SECONDS)

    def start_volume_processes(self, name: str) -> None:
        """Start the volume's processes that are not running on the node (``volume start force``)."""
        script = f'{CHANGE_GLUSTER_FUNCTION}change_gluster volume start "$1" force'
        try:
            self.run_on_node(name, script, self.volume)
        except PyinfraError:
            # The command can make a glusterd forget the volume (see webha_node.gluster.docroot).
            answers = self.run_on_nodes(_QUERY_VOLUME_SCRIPT, self.volume)
            if not (forgetful_nodes := [node for node, answer in answers.items() if "does not exist" in answer]):
                raise
            for node in forgetful_nodes:
                self.restart_glusterd(node)
            self.run_on_node(name, script, self.volume)

    def restart_glusterd(self, name: str) -> None:
        self.run_on_node(name, "systemctl restart glusterd.service")
        self.wait_for_peers()

    def wait_for_peers(self) -> None:
        """Wait until each glusterd is connected to all others."""
        condition = build_peers_connected_condition(len(self.names) - 1)
        self.run_on_nodes(shell.build_wait_loop(condition, 60, "its glusterd to connect to all others"))

    def wait_for_heal(self) -> None:
        """Wait until every mount is connected to every brick and no heals are pending."""
        self.run_on_nodes(
            f"connected() {{ {_CLIENT_CONNECTED_CHECK} }}\n"
            + shell.build_wait_loop('( connected "$@" )', 60, "its mount to connect to all bricks"),
            self.root,
            str(len(self.brick_nodes)),
        )
        # Use the total, because a file that is being healed right now is neither "in heal pending" nor "in split-brain"
        # (glfs-heal.c).
        count_healed_bricks = (
            'timeout 120 gluster --mode=script volume heal "$1" info summary 2>/dev/null | grep -c "^Total Number of '
            'entries: 0$"'
        )
        is_healed = f'[ "$({count_healed_bricks})" = {len(self.brick_nodes)} ]'
        wait_loop = shell.build_wait_loop(is_healed, 1800, "all files to heal")
        self.run_on_node(self.names[0], wait_loop, self.volume, seconds=1900)

    def remount_clients(self, names: Iterable[str] | None = None) -> None:
        """Remount the volume on all nodes, or on ``names``, and then restart the self-heal daemons.

        The active node is remounted last, after the virtual IP has moved away from it.
        """
        selected = list(names or self.names)
        for name in self._sort_active_last(selected):
            self.run_on_node(name, _REMOUNT_SCRIPT, self.unit, self.root, self.vip, seconds=_REMOUNT_TIMEOUT_SECONDS)
        self.run_on_nodes(_STOP_SELF_HEAL_DAEMON_SCRIPT, names=selected)
        for name in selected:
            self.start_volume_processes(name)

    def _sort_active_last(self, names: Sequence[str]) -> list[str]:
        vip_counts = self.run_on_nodes('ip -4 -o address show | grep -cF " $1/" || :', self.vip, names=names)
        return sorted(names, key=lambda name: vip_counts[name].strip() != "0")

    def probe_brick_tls_modes(self) -> dict[str, str]:
        """Return each brick's TLS mode by node: ``on``, ``off``, ``down`` or ``unknown``."""
        outputs = self.run_on_nodes(_PROBE_BRICK_TLS_SCRIPT, re.escape(self.brick), names=self.brick_nodes)
        return {name: output.strip() for name, output in outputs.items()}

    def restart_brick(self, name: str) -> None:
        self.run_on_node(name, _STOP_BRICK_SCRIPT, re.escape(self.brick))
        self.start_volume_processes(name)

    def switch_tls(self, final_options: Mapping[str, str], quorum: str, *, tls: bool, resumed: bool) -> None:
        """Switch the volume to TLS, or back, while it stays in use.

        ``final_options`` are the options that the volume has in the end. ``quorum`` is its server quorum type, or "" if
        it has none. ``resumed`` means that an earlier run was interrupted, so it is unknown which bricks the clients
        can reach.
        """
        tls_mode = "on" if tls else "off"
        if resumed:
            outputs = self.run_on_nodes(f"sed -n 2p {PLAINTEXT_BRICKS_PATH} 2>/dev/null || :")
            quorum = next((output.strip() for output in outputs.values() if output.strip()), "")
        with self.pause_docroot_keeper():
            if not resumed:
                self._install_volfile_filter(self._find_plaintext_bricks(), quorum)
            # All glusterds are about to restart, and one that sees no majority would stop its brick.
            with suppress(PyinfraError) if resumed else nullcontext():
                self.set_volume_options({SERVER_QUORUM_OPTION: "none"})
            if tls or resumed:  # an interrupted run may have left the glusterds in different modes
                self._set_management_tls(tls_mode)
            for name in self.names if resumed else ():
                self.start_volume_processes(name)
            plaintext_nodes = self._find_plaintext_bricks()
            self._install_volfile_filter(plaintext_nodes, quorum)
            self.set_volume_options(
                {name: value for name, value in final_options.items() if ".ssl" in name}
                or dict.fromkeys(("client.ssl", "server.ssl"), tls_mode)
            )
            # A client whose TLS mode differs from glusterd's can no longer ask it for a brick.
            if resumed:
                self.remount_clients()
            self.wait_for_heal()
            for name in self.brick_nodes:
                if (name in plaintext_nodes) == tls:
                    self.restart_brick(name)
                    plaintext_nodes = [node for node in (*plaintext_nodes, name) if node != name or not tls]
                    self._install_volfile_filter(plaintext_nodes, quorum)
                    self.remount_clients()
                    self.wait_for_heal()
            if not tls:
                self._disable_management_tls()
            self.run_on_nodes(REMOVE_FILTER_SCRIPT)
            self.set_volume_options({**({SERVER_QUORUM_OPTION: quorum} if quorum else {}), **final_options})
            self.run_on_nodes(f"rm -f {PLAINTEXT_BRICKS_PATH}")

    def restart_stale_processes(self, stale: Mapping[str, Iterable[str]]) -> None:
        """Restart, one node at a time, the processes that were started before the TLS keys changed.

        ``stale`` maps each node to its affected processes: ``glusterd``, ``brick`` or ``client``.
        """
        with self.pause_docroot_keeper():
            self.wait_for_heal()
            for name in self._sort_active_last(list(stale)):  # so that the virtual IP moves only once
                processes = stale[name]
                if "glusterd" in processes:
                    self.restart_glusterd(name)
                if "brick" in processes:
                    self.restart_brick(name)
                self.remount_clients([name])
                self.wait_for_heal()

    @contextmanager
    def pause_docroot_keeper(self) -> Iterator[None]:
        """Stop the docroot keeper on all nodes for the ``with`` block, and always start it again.

        The keeper would otherwise restart mounts and bricks on its own.
        """
        self.run_on_nodes(f"systemctl stop {KEEPER_TIMER} {KEEPER_SERVICE}")
        try:
            yield
        finally:
            self.run_on_nodes(f"systemctl start {KEEPER_TIMER} 2>/dev/null || :")

    def _set_management_tls(self, mode: str) -> None:
        """Restart every glusterd with TLS ``on`` or ``off``, and wait until they are connected again."""
        self.run_on_nodes(_SET_MANAGEMENT_TLS_SCRIPT, mode)
        self.wait_for_peers()

    def _disable_management_tls(self) -> None:
        """Switch the glusterds to plain connections, and restart the mounts and bricks so that they reach them again.

        This must come after the bricks have stopped using TLS. A brick keeps trying TLS with its glusterd until it is
        restarted. Each failed handshake leaves an error in OpenSSL's queue, which Gluster then attributes to a
        client's TLS connection and closes it.
        """
        self._set_management_tls("off")
        self.remount_clients()
        self.wait_for_heal()
        for name in self.brick_nodes:
            self.restart_brick(name)
            self.wait_for_heal()

    def _find_plaintext_bricks(self) -> list[str]:
        """Probe the bricks and return the nodes whose brick does not use TLS."""
        tls_modes = self.probe_brick_tls_modes()
        if undetermined := [name for name, tls_mode in tls_modes.items() if tls_mode not in ("on", "off")]:
            raise PyinfraError(
                f"the brick on {', '.join(undetermined)} is not running, or cannot tell whether it uses TLS: "
                f"start it with 'gluster volume start {self.volume} force'"
            )
        return [name for name, tls_mode in tls_modes.items() if tls_mode == "off"]

    def _install_volfile_filter(self, plaintext_nodes: Sequence[str], quorum: str) -> None:
        filter_script = _VOLFILE_FILTER_SCRIPT.replace("@VOLUME@", self.volume)
        self.run_on_nodes(
            _INSTALL_FILTER_SCRIPT, PLAINTEXT_BRICKS_PATH, " ".join(plaintext_nodes), quorum, stdin=filter_script
        )
        self.run_on_nodes(_FILTER_CLIENT_VOLFILES_SCRIPT, self.volume)
