"""Facts about a node's glusterd, its brick directory and its docroot mount."""

import re
from collections.abc import Mapping
from shlex import quote
from typing import ClassVar

from pyinfra.api.command import StringCommand

from webha.gluster import state
from webha.ground import probe, shell
from webha.ground.fact import ANY_EXIT_STATUS, NOT_FOUND_STATUSES, Probe
from webha.ground.ownership import LIST_MARKS_SCRIPT
from webha.ground.scripts import load_script
from webha.machine.state import parse_active_states
from webha.secrets.facts import build_read_certificates_command, parse_certificates
from webha_node.bricks import durability, refill
from webha_node.gluster import counters, docroot, verification

_LSATTR_FLAGS_PATTERN = re.compile(r"[-A-Za-z]{15,}")  # the flags column of lsattr

SECURE_ACCESS_PATH = "/var/lib/glusterd/secure-access"  # glusterd uses TLS for management if this file exists
# Gluster's default paths
TLS_CERTIFICATE_PATH, TLS_KEY_PATH, TLS_CA_PATH = (
    f"/etc/ssl/glusterfs.{extension}" for extension in ("pem", "key", "ca")
)
GLUSTER_10_TLS_DIRECTORY = "/usr/lib/ssl"  # the directory where Gluster 10 (Debian 12) looks for those files
RUNNING_MANAGEMENT_TLS_PATH = "/run/webha/glusterd.management"  # records whether the running glusterd uses TLS
VOLFILE_FILTER_PATH = "/run/webha/gluster-filter"  # script that writes each brick's TLS setting into the volfiles
PLAINTEXT_BRICKS_PATH = (
    "/var/lib/webha/gluster-in-clear"  # during a TLS switch, lists the nodes whose bricks do not use TLS
)
GLUSTERD_INFO_PATH = "/var/lib/glusterd/glusterd.info"  # glusterd's own file, with UUID= and operating-version=
REPLACING_MARKER_PATH = str(docroot.REPLACEMENT_MARKER_PATH)
UNFILLED_MARKER_PATH = str(verification.UNFILLED_MARKER_PATH)
OUTDATED_MARKER_PATH, DOUBT_MARKER_PATH = str(counters.OUTDATED_MARKER_PATH), str(verification.DOUBT_MARKER_PATH)
RELEASED_MARKER_PATH = str(counters.RELEASED_MARKER_PATH)
_MARKERS = (
    *(REPLACING_MARKER_PATH, UNFILLED_MARKER_PATH, OUTDATED_MARKER_PATH, RELEASED_MARKER_PATH, DOUBT_MARKER_PATH),
    *(durability.MARKER_NAME, refill.UNSORTED_DIR),  # relative to the brick
)

MAX_LISTED_FILES = 5  # enough file names to show an administrator what is there
GLUSTER_CLI = "timeout 20 gluster --mode=script"
# A shell function for gluster commands that change something. They get the CLI's own two-minute timeout and are
# retried, because glusterd rejects them at once while another transaction holds its lock (glusterd-locks.c,
# glusterd_mgmt_v3_lock). There is no retry after a timeout, because glusterd may have carried out the command.
CHANGE_GLUSTER_FUNCTION = """
change_gluster() {
  for i in 1 2 3 4 5 6; do
    output=$(timeout 120 gluster --mode=script "$@" 2>&1) && return; [ $? != 124 ] || break; sleep 2
  done
  echo "gluster $*: ${output:-no answer within 120 s}" >&2; return 1
}
"""
CHANGE_TIMEOUT_SECONDS = 800  # covers all retries, and exceeds systemd's timeouts for stopping and starting glusterd


_REQUIRE_GLUSTERD_COMMAND = "systemctl is-active -q glusterd || exit 9"
_PEER_STATUS_COMMAND = f"{_REQUIRE_GLUSTERD_COMMAND}; {GLUSTER_CLI} peer status --xml"


class PoolPeers(Probe[tuple[state.PoolMember, ...]]):
    """The other members of this node's trusted storage pool, or None if glusterd does not answer.

    Example::

        host.get_fact(PoolPeers)
        # (PoolMember(hostnames=("web2",), connected=True, state="3", uuid="..."), ...)
    """

    def command(self) -> str:
        return probe.build_script({"pool": _PEER_STATUS_COMMAND})

    def answer(self, answers: probe.Answers) -> tuple[state.PoolMember, ...]:
        """Parse the peer list; the pool is unknown, not empty, if glusterd does not answer."""
        return state.parse_pool(answers["pool"].text)


class Gluster(Probe[state.GlusterNodeState]):
    """The state of GlusterFS on a node, as a :class:`webha.gluster.state.GlusterNodeState`.

    Requires root. The gluster CLI runs with a timeout, because it hangs when a peer has vanished.

    + brick: path of the brick directory
    + root: path of the docroot, where the volume is mounted

    Example::

        host.get_fact(Gluster, brick="/gluster", root="/var/www/html/drupal")
        # GlusterNodeState(installed=True, glusterd="active", brick="used", mounted="fuse.glusterfs", ...)
    """

    unreadable = "cannot read the state of Gluster, its brick or its mount: check findmnt and glusterd on this node"
    statuses: ClassVar = {
        "installed": NOT_FOUND_STATUSES,
        "pool": ANY_EXIT_STATUS,
        "volumes": ANY_EXIT_STATUS,
        "reachable": ANY_EXIT_STATUS,
        "sealed": ANY_EXIT_STATUS,
    }

    def command(self, brick: str, root: str) -> str:
        """Return the script that queries systemd, glusterd, the brick directory and the mount table."""
        quoted_brick, quoted_root = quote(brick), quote(root)
        return probe.build_script(
            {
                "installed": "command -v glusterd",
                "glusterd": "systemctl show -p ActiveState --value glusterd.service",
                "pool": _PEER_STATUS_COMMAND,
                "volumes": f"{_REQUIRE_GLUSTERD_COMMAND}; {GLUSTER_CLI} volume info --xml",
                "brick": (
                    f"if [ ! -e {quoted_brick} ] && [ ! -L {quoted_brick} ]; then echo absent; elif [ ! -d "
                    f"{quoted_brick} ]; then echo foreign; elif getfattr -h -n trusted.glusterfs.volume-id "
                    f"{quoted_brick}/. >/dev/null 2>&1; then echo used; "
                    f"elif [ -e {REPLACING_MARKER_PATH} ] && [ -d {quoted_brick}/{refill.UNSORTED_DIR} ]; "
                    "then echo empty; "
                    f'elif [ -z "$(find {quoted_brick}/. -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit)" ]; '
                    "then echo empty; else echo foreign; fi"
                ),
                "brick id": (
                    f"getfattr -h -n trusted.glusterfs.volume-id --only-values {quoted_brick}/. "
                    "2>/dev/null | od -An -tx1 | tr -d ' \\n'"
                ),
                "brick holds": (
                    f"[ ! -d {quoted_brick} ] || ls -A {quoted_brick}/. | grep -vxE "
                    f"'lost\\+found|\\.glusterfs(-.*)?|\\.trashcan|\\.webha-.*' | head -n {MAX_LISTED_FILES} || :"
                ),
                "brick site": f"cd {quoted_brick} 2>/dev/null || exit 0; {LIST_MARKS_SCRIPT}",
                # Read from files, because glusterd may be stopped. A volume's id never changes.
                "known": (
                    "grep -sHE '^(volume-id|UUID|operating-version)=' /var/lib/glusterd/vols/*/info "
                    f"{GLUSTERD_INFO_PATH}; cd {quoted_brick} 2>/dev/null; ls -d {' '.join(_MARKERS)} 2>/dev/null || :"
                ),
                "management": f"[ ! -e {RUNNING_MANAGEMENT_TLS_PATH} ] || cat {RUNNING_MANAGEMENT_TLS_PATH}",
                "secure": f"[ ! -e {SECURE_ACCESS_PATH} ] || echo yes",
                "moving": f"[ ! -e {PLAINTEXT_BRICKS_PATH} ] || echo yes",
                "stale": load_script(
                    "gluster/find_stale_processes",
                    CERTIFICATE_PATH=TLS_CERTIFICATE_PATH,
                    KEY_PATH=TLS_KEY_PATH,
                    CA_PATH=TLS_CA_PATH,
                    BRICK_PATTERN=re.escape(brick),
                    MOUNT_PATTERN=re.escape(root),
                ),
                "certificates": build_read_certificates_command(TLS_CERTIFICATE_PATH),
                "authorities": build_read_certificates_command(TLS_CA_PATH),
                "mounted": f"findmnt -n -o FSTYPE --mountpoint {quoted_root} | tail -n 1",
                "source": f"findmnt -n -o SOURCE --mountpoint {quoted_root} | tail -n 1",
                "under": (
                    f"findmnt -n --mountpoint {quoted_root} >/dev/null || [ ! -d {quoted_root} ] || "
                    f"ls -A {quoted_root} | head -n {MAX_LISTED_FILES}"
                ),
                "reachable": f"timeout 10 stat -t {quoted_root} >/dev/null",
                # To see the directory underneath the mount, bind-mount its parent in a private mount namespace.
                "sealed": f'd=$(dirname {quoted_root}); [ -d "$d" ] || exit 1; command -v lsattr >/dev/null || exit 1; '
                'unshare -m sh -c \'mount --make-rprivate / && mount --bind "$1" /mnt && '
                f'lsattr -d "/mnt/$2"\' sh "$d" "$(basename {quoted_root})" '
                "2>/dev/null | cut -d' ' -f1",
            }
        )

    def answer(self, answers: probe.Answers) -> state.GlusterNodeState:
        """Build the node's state from the probe output.

        ``pool`` and ``volumes`` are None if glusterd is not running or does not answer.
        """
        sealed = answers["sealed"]
        info_lines = answers["known"].lines
        glusterd_info = dict(
            line.partition(":")[2].partition("=")[::2] for line in info_lines if line.startswith(GLUSTERD_INFO_PATH)
        )
        return state.GlusterNodeState(
            installed=answers["installed"].ok,
            glusterd=parse_active_states(answers["glusterd"])[0],
            pool=state.parse_pool(answers["pool"].text) if answers["pool"].ok else None,
            volumes=state.parse_volumes(answers["volumes"].text) if answers["volumes"].ok else None,
            brick=_parse_choice(answers["brick"], "absent", "empty", "used", "foreign"),
            brick_id=probe.get_first_word(answers["brick id"]),
            brick_holds=tuple(answers["brick holds"].lines),
            brick_site=frozenset(answers["brick site"].lines),
            known=dict(_parse_volume_id_line(line) for line in info_lines if ":volume-id=" in line),
            under=tuple(answers["under"].lines),
            mounted=probe.get_first_word(answers["mounted"]),
            source=probe.get_first_word(answers["source"]),
            reachable=answers["reachable"].ok,
            management=answers["management"].text.strip() == "on",
            secure=answers["secure"].text.strip() == "yes",
            moving=answers["moving"].text.strip() == "yes",
            stale=tuple(dict.fromkeys(answers["stale"].lines)),
            certificates=parse_certificates(answers["certificates"]),
            authorities=parse_certificates(answers["authorities"]),
            uuid=glusterd_info.get("UUID"),
            operating=glusterd_info.get("operating-version"),
            replacing=REPLACING_MARKER_PATH in info_lines,
            unfilled=UNFILLED_MARKER_PATH in info_lines,
            synchronous=durability.MARKER_NAME in info_lines,
            outdated=OUTDATED_MARKER_PATH in info_lines,
            released=RELEASED_MARKER_PATH in info_lines,
            refilling=refill.UNSORTED_DIR in info_lines,
            in_doubt=DOUBT_MARKER_PATH in info_lines,
            sealed="i" in sealed.text if _LSATTR_FLAGS_PATTERN.fullmatch(sealed.text.strip()) else None,
        )


def _parse_choice(answer: probe.Answer, *choices: str) -> str:
    word = answer.text.strip()
    if word not in choices:
        raise probe.ProbeError(f"neither {' nor '.join(choices)}: {word}")
    return word


def _parse_volume_id_line(line: str) -> tuple[str, str]:
    """Parse a grep line into the volume's name and its id without dashes.

    The line has the form ``/var/lib/glusterd/vols/NAME/info:volume-id=UUID``.
    """
    path, _, volume_id = line.partition(":volume-id=")
    return path.split("/")[-2], volume_id.strip().replace("-", "")


def build_change_command(subcommand: str, *arguments: str) -> StringCommand:
    """Return a gluster command that changes something. ``subcommand`` is shell text that uses ``arguments``."""
    return shell.build_script(f"{CHANGE_GLUSTER_FUNCTION}change_gluster {subcommand}", *arguments)


def build_set_options_command(volume: str, options: Mapping[str, str]) -> StringCommand:
    """Return the command that sets ``options`` on the volume."""
    words = [word for pair in sorted(options.items()) for word in pair]
    return build_change_command('volume set "$@"', volume, *words)


def build_peers_connected_condition(count: int | str) -> str:
    """Return a shell condition: this node has ``count`` peers, all connected and full pool members.

    ``count`` is a number or a shell variable.
    """
    return (
        f'[ "$({GLUSTER_CLI} peer status --xml | grep -c "<state>{state.PEER_IN_CLUSTER_STATE}</state>")" = {count} ] '
        f'&& [ "$({GLUSTER_CLI} peer status --xml | grep -c "<connected>1</connected>")" = {count} ]'
    )
