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

from webha.gluster.facts import CHANGE, CHANGE_TIMEOUT, FILTER, IN_CLEAR, SECURE, settled
from webha.ground import shell
from webha.ground.manifest import ARCHIVE, HEADER, NOTES, program
from webha.run import across

TIMER = "webha-docroot.timer webha-docroot.service"  # these would restart the processes that are being restarted here
QUORUM = "cluster.server-quorum-type"

# The file at PLAINTEXT_BRICKS_PATH lists the nodes whose bricks do not use TLS. Its second line holds the volume's
# original server quorum type. In a volfile the TLS option comes before the brick's host, so awk buffers each section
# until its end.
_FILTER = rf"""#!/bin/sh
# {HEADER} (tasks/gluster.py): runs while the volume is on its way between clear and TLS.
case $1 in */vols/@VOLUME@/*) ;; *) exit 0;; esac
clear=" $(head -n 1 {IN_CLEAR} 2>/dev/null) "; new=$(mktemp)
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
_PLACED = f"""
mkdir -p "$(dirname "$1")" {NOTES}; printf '%s\\n' "$2" "$3" > "$1.new"; sync "$1.new"; mv "$1.new" "$1"; cat > {FILTER}; chmod 755 {FILTER}
for there in /usr/lib/*/glusterfs/*/xlator; do
  mkdir -p "${{there%/xlator}}/filter"; cp -p {FILTER} "${{there%/xlator}}/filter/webha"
done
"""
# Filter only the volfiles of clients and the self-heal daemon. A running brick keeps its TLS mode until it is
# restarted.
_REREAD = f"""
for file in "/var/lib/glusterd/vols/$1/trusted-$1.tcp-fuse.vol" "/var/lib/glusterd/vols/$1/$1-shd.vol"; do
  [ ! -e "$file" ] || {FILTER} "$file"
done
"""
FILTER_GONE = (
    f"rm -f /usr/lib/*/glusterfs/*/filter/webha {FILTER}; rmdir /usr/lib/*/glusterfs/*/filter 2>/dev/null || :"
)
_MANAGEMENT = f"""
if [ "$1" = off ] && [ -e {SECURE} ] && ! grep -qF '{HEADER}' {SECURE}; then
  echo "{SECURE} is there and does not say that it is ours: move it away first" >&2; exit 1
fi
systemctl stop glusterd.service
if [ "$1" = on ]; then
  [ -e {SECURE} ] || {{ umask 077; echo '# {HEADER}' > {SECURE}; sync {SECURE}; }}
else rm -f {SECURE}; fi
systemctl start glusterd.service
"""
_BRICK = """
own="^/usr/sbin/glusterfsd .*--brick-name $1 "
for i in 1 2 3 4 5 6 7 8 9 10; do pkill -f "$own" || break; sleep 0.3; done
! pgrep -f "$own" >/dev/null || pkill -KILL -f "$own"
"""
_KIND = """
pid=$(pgrep -f "^/usr/sbin/glusterfsd .*--brick-name $1 " | head -n 1); [ -n "$pid" ] || { echo down; exit; }
port=$(ss -Hltnp | grep "pid=$pid," | awk '{ print $4 }' | sed 's/.*://' | head -n 1)
python3 -c '
import ssl, sys
try:
    ssl.get_server_certificate(("127.0.0.1", int(sys.argv[1])), timeout=5)
    print("on")
except TimeoutError:
    print("unknown")
except (ssl.SSLError, ConnectionResetError):
    print("off")
' "$port" 2>/dev/null || echo unknown
"""
_CLIENT = f"""
[ ! -e {ARCHIVE} ] || {program("departure")} || :
if ip -4 -o address show | grep -qF " $3/" && timeout 5 stat -t "$2" >/dev/null 2>&1; then
  echo "the virtual IP does not leave this node (maintenance mode, or no other one is ready), and its mount has to be made anew" >&2; exit 1
fi
while findmnt -n --mountpoint "$2" >/dev/null; do umount -l "$2" || break; done
systemctl reset-failed "$1" 2>/dev/null || :
systemctl start "$1"; timeout 20 stat -t "$2" >/dev/null
"""
_HEALER = "pkill -f '^/usr/sbin/glusterfs .*glustershd' || :; sleep 0.3"
_CONNECTED = """
pid=$(pgrep -n -f "^/usr/sbin/glusterfs .* $1\\$") || exit 1
[ "$(ss -Htnp state established | grep "pid=$pid," | awk '{ print $4 }' | grep -v ':24007$' | sed 's/:[0-9]*$//' | sort -u | grep -c .)" -ge "$2" ]
"""


@dataclass(frozen=True)
class Rolling:
    """The steps of a rolling restart of one Gluster volume across its nodes.

    A step that fails raises PyinfraError with the node's error output.
    """

    names: Sequence[str]
    volume: str
    brick: str
    root: str
    unit: str  # name of the docroot's mount unit
    vip: str
    nodes: across.Nodes
    holders: Sequence[str] = ()  # the nodes that have a brick; empty means all nodes

    @property
    def bricks(self) -> Sequence[str]:
        """The names of the nodes that have a brick."""
        return self.holders or self.names

    def on(
        self, name: str, script: str, *arguments: str, stdin: str | None = None, seconds: float = CHANGE_TIMEOUT
    ) -> str:
        """Run a shell script on one node and return its output."""
        return self.nodes.run(name, shell.script(script, *arguments, stdin=stdin), seconds)

    def everywhere(
        self, script: str, *arguments: str, stdin: str | None = None, names: Iterable[str] | None = None
    ) -> dict[str, str]:
        """Run a shell script in parallel on all nodes, or on ``names``, and return each node's output."""
        return across.together(
            {name: partial(self.on, name, script, *arguments, stdin=stdin) for name in names or self.names}
        )

    def give(self, options: Mapping[str, str]) -> None:
        """Set options on the volume, which makes glusterd rewrite all volfiles."""
        arguments = [word for pair in sorted(options.items()) for word in pair]
        self.on(self.names[0], f'{CHANGE}change_gluster volume set "$@"', self.volume, *arguments)

    def start(self, name: str) -> None:
        """Start the volume's processes that are not running on the node (``volume start force``)."""
        self.on(name, f'{CHANGE}change_gluster volume start "$1" force', self.volume)

    def peers_settled(self) -> None:
        """Wait until each glusterd is connected to all others."""
        self.everywhere(shell.waiting(settled(len(self.names) - 1), 60, "its glusterd to connect to all others"))

    def healed(self) -> None:
        """Wait until every mount is connected to every brick and no heals are pending."""
        self.everywhere(
            f"connected() {{ {_CONNECTED} }}\n"
            + shell.waiting('( connected "$@" )', 60, "its mount to connect to all bricks"),
            self.root,
            str(len(self.bricks)),
        )
        # Use the total, because a file that is being healed right now is neither "in heal pending" nor "in split-brain"
        # (glfs-heal.c).
        count_healed_bricks = 'timeout 120 gluster --mode=script volume heal "$1" info summary 2>/dev/null | grep -c "^Total Number of entries: 0$"'
        self.on(
            self.names[0],
            shell.waiting(f'[ "$({count_healed_bricks})" = {len(self.bricks)} ]', 1800, "all files to heal"),
            self.volume,
            seconds=1900,
        )

    def clients_anew(self, names: Iterable[str] | None = None) -> None:
        """Remount the volume on all nodes, or on ``names``, and then restart the self-heal daemons.

        The active node is remounted last, after the virtual IP has moved away from it.
        """
        selected = list(names or self.names)
        vip_counts = self.everywhere('ip -4 -o address show | grep -cF " $1/" || :', self.vip, names=selected)
        order = sorted(selected, key=lambda name: vip_counts[name].strip() != "0")
        for name in order:
            self.on(name, _CLIENT, self.unit, self.root, self.vip)
        self.everywhere(_HEALER, names=selected)
        for name in selected:
            self.start(name)

    def kinds(self) -> dict[str, str]:
        """Return each brick's TLS mode by node: ``on``, ``off``, ``down`` or ``unknown``."""
        outputs = self.everywhere(_KIND, re.escape(self.brick), names=self.bricks)
        return {name: output.strip() for name, output in outputs.items()}

    def brick_anew(self, name: str) -> None:
        self.on(name, _BRICK, re.escape(self.brick))
        self.start(name)

    def encrypt(self, final_options: Mapping[str, str], quorum: str, *, tls: bool, resumed: bool) -> None:
        """Switch the volume to TLS, or back, while it stays in use.

        ``final_options`` are the options that the volume has in the end. ``quorum`` is its server quorum type, or "" if
        it has none. ``resumed`` means that an earlier run was interrupted, so it is unknown which bricks the clients
        can reach.
        """
        tls_mode = "on" if tls else "off"
        if resumed:
            outputs = self.everywhere(f"sed -n 2p {IN_CLEAR} 2>/dev/null || :")
            quorum = next((output.strip() for output in outputs.values() if output.strip()), "")
        with self.undisturbed():
            if not resumed:
                self._filtered(self._clear(), quorum)
            # All glusterds are about to restart, and one that sees no majority would stop its brick.
            with suppress(PyinfraError) if resumed else nullcontext():
                self.give({QUORUM: "none"})
            self.everywhere(_MANAGEMENT, tls_mode)
            self.peers_settled()
            for name in self.names if resumed else ():
                self.start(name)
            plaintext_nodes = self._clear()
            self._filtered(plaintext_nodes, quorum)
            self.give(
                {name: value for name, value in final_options.items() if ".ssl" in name}
                or dict.fromkeys(("client.ssl", "server.ssl"), tls_mode)
            )
            # A client whose TLS mode differs from glusterd's can no longer ask it for a brick.
            if resumed or not tls:
                self.clients_anew()
            self.healed()
            for name in self.bricks:
                if (name in plaintext_nodes) == tls:
                    self.brick_anew(name)
                    plaintext_nodes = [node for node in (*plaintext_nodes, name) if node != name or not tls]
                    self._filtered(plaintext_nodes, quorum)
                    self.clients_anew()
                    self.healed()
            self.everywhere(FILTER_GONE)
            self.give({**({QUORUM: quorum} if quorum else {}), **final_options})
            self.everywhere(f"rm -f {IN_CLEAR}")

    def renew(self, stale: Mapping[str, Iterable[str]]) -> None:
        """Restart, one node at a time, the processes that were started before the TLS keys changed.

        ``stale`` maps each node to its affected processes: ``glusterd``, ``brick`` or ``client``.
        """
        with self.undisturbed():
            self.healed()
            for name, processes in stale.items():
                if "glusterd" in processes:
                    self.on(name, "systemctl restart glusterd.service")
                    self.peers_settled()
                if "brick" in processes:
                    self.brick_anew(name)
                self.clients_anew([name])
                self.healed()

    @contextmanager
    def undisturbed(self) -> Iterator[None]:
        """Stop the docroot keeper on all nodes for the ``with`` block, and always start it again.

        The keeper would otherwise restart mounts and bricks on its own.
        """
        self.everywhere(f"systemctl stop {TIMER}")
        try:
            yield
        finally:
            self.everywhere("systemctl start webha-docroot.timer 2>/dev/null || :")

    def _clear(self) -> list[str]:
        """Probe the bricks and return the nodes whose brick does not use TLS."""
        tls_modes = self.kinds()
        if undetermined := [name for name, tls_mode in tls_modes.items() if tls_mode not in ("on", "off")]:
            raise PyinfraError(
                f"the brick on {', '.join(undetermined)} is not running, or cannot tell whether it uses TLS: gluster volume start {self.volume} force"
            )
        return [name for name, tls_mode in tls_modes.items() if tls_mode == "off"]

    def _filtered(self, plaintext_nodes: Sequence[str], quorum: str) -> None:
        filter_script = _FILTER.replace("@VOLUME@", self.volume)
        self.everywhere(_PLACED, IN_CLEAR, " ".join(plaintext_nodes), quorum, stdin=filter_script)
        self.everywhere(_REREAD, self.volume)
