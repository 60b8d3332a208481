"""Facts about a node's glusterd, its brick directory and its docroot mount."""

import re
from shlex import quote
from typing import ClassVar

from webha.gluster import state
from webha.ground import probe
from webha.ground.fact import ABSENT, ANY, Probe
from webha.machine.state import active_states
from webha.secrets.facts import certificates_of, parse_certificates
from webha.site.state import HEADER, MARKER, STAGING
from webha_node import docroot
from webha_node.site.apps import APPS

_ATTRIBUTES = re.compile(r"[-A-Za-z]{15,}")  # the flags column of lsattr

SECURE = "/var/lib/glusterd/secure-access"  # glusterd uses TLS for management if this file exists
CERTIFICATE, KEY, AUTHORITIES = (f"/etc/ssl/glusterfs.{extension}" for extension in ("pem", "key", "ca"))  # Gluster's default paths
FORMERLY = "/usr/lib/ssl"  # the directory where Gluster 10 (Debian 12) looks for those files
MANAGEMENT = "/run/webha/glusterd.management"  # records whether the running glusterd uses TLS
FILTER = "/run/webha/gluster-filter"  # script that writes each brick's TLS setting into the volfiles
IN_CLEAR = "/var/lib/webha/gluster-in-clear"  # during a TLS switch, lists the nodes whose bricks do not use TLS
IDENTITY = "/var/lib/glusterd/glusterd.info"  # glusterd's own file, with UUID= and operating-version=
REPLACING = str(docroot.REPLACING)
# List the Gluster processes that were started before the newest TLS file was written, with one second of tolerance.
_STALE = """
[ -e {key} ] || exit 0
newest=$(stat -c %Y {certificate} {key} {authorities}) || exit 1
newest=$(printf '%s\\n' $newest | sort -n | tail -n 1); now=$(date +%s)
[ $newest -le $now ] || exit 0 # by a clock that went back nothing is told
older() {{ pid=$(pgrep -n -f "$2") || return 0; [ $((now - $(ps -o etimes= -p $pid) + 1)) -ge $newest ] || echo $1; }}
older glusterd '^/usr/sbin/glusterd( |$)'; older brick "^/usr/sbin/glusterfsd .*--brick-name {brick} "; older client "^/usr/sbin/glusterfs .* {root}$"
older client '^/usr/sbin/glusterfs .*glustershd'
"""

_SETTINGS = " ".join(app.settings for app in APPS.values())
FEW = 5  # enough file names to show an administrator what is there
CLI = "timeout 20 gluster --mode=script"
# A shell function for gluster commands that change something. They get the CLI's own two-minute timeout and are
# retried, because glusterd rejects them at once while another transaction holds its lock (glusterd-locks.c,
# glusterd_mgmt_v3_lock). There is no retry after a timeout, because glusterd may have carried out the command.
CHANGE = """
change_gluster() {
  for i in 1 2 3 4 5 6; do said=$(timeout 120 gluster --mode=script "$@" 2>&1) && return; [ $? != 124 ] || break; sleep 2; done
  echo "gluster $*: ${said:-no answer within 120 s}" >&2; return 1
}
"""
CHANGE_TIMEOUT = 800  # covers all retries, and exceeds systemd's timeouts for stopping and starting glusterd


_RUNNING = "systemctl is-active -q glusterd || exit 9"
_PEERS = f"{_RUNNING}; {CLI} peer status --xml"


class Pool(Probe[tuple[state.PoolMember, ...]]):
    """The other members of this node's trusted storage pool, or None if glusterd does not answer.

    Example::

        host.get_fact(PoolPeers)
        # (PoolMember(hostnames=("web2",), connected=True, state="3", uuid="..."), ...)
    """

    def command(self) -> str:
        return probe.script({"pool": _PEERS})

    def answer(self, answers: probe.Answers) -> tuple[state.PoolMember, ...]:
        """Parse the peer list; the pool is unknown, not empty, if glusterd does not answer."""
        return state.parse_pool(answers["pool"].text)


class Gluster(Probe[state.Store]):
    """The state of GlusterFS on a node, as a :class:`webha.gluster.state.Store`.

    Requires root. The gluster CLI runs with a timeout, because it hangs when a peer has vanished.

    + brick: path of the brick directory
    + root: path of the docroot, where the volume is mounted

    Example::

        host.get_fact(Gluster, brick="/gluster", root="/var/www/html/drupal")
        # GlusterNodeState(installed=True, glusterd="active", brick="used", mounted="fuse.glusterfs", ...)
    """

    statuses: ClassVar = {"installed": ABSENT, "pool": ANY, "volumes": ANY, "reachable": ANY, "sealed": ANY}

    def command(self, brick: str, root: str) -> str:
        """Return the script that queries systemd, glusterd, the brick directory and the mount table."""
        quoted_brick, quoted_root = quote(brick), quote(root)
        return probe.script(
            {
                "installed": "command -v glusterd",
                "glusterd": "systemctl show -p ActiveState --value glusterd.service",
                "pool": _PEERS,
                "volumes": f"{_RUNNING}; {CLI} volume info --xml",
                "brick": f"if [ ! -e {quoted_brick} ] && [ ! -L {quoted_brick} ]; then echo absent; elif [ ! -d {quoted_brick} ]; then echo foreign; "
                f"elif getfattr -h -n trusted.glusterfs.volume-id {quoted_brick}/. >/dev/null 2>&1; then echo used; "
                f'elif [ -z "$(find {quoted_brick}/. -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit)" ]; then echo empty; else echo foreign; fi',
                "brick id": f"getfattr -h -n trusted.glusterfs.volume-id --only-values {quoted_brick}/. 2>/dev/null | od -An -tx1 | tr -d ' \\n'",
                "brick holds": f"[ ! -d {quoted_brick} ] || ls -A {quoted_brick}/. | grep -vxE 'lost\\+found|\\.glusterfs(-.*)?|\\.trashcan|\\.webha-.*' | head -n {FEW} || :",
                "brick site": f"cd {quoted_brick} 2>/dev/null || exit 0; [ ! -e {MARKER} ] || echo release; [ ! -e {STAGING} ] || echo unpack; "
                f"for one in {_SETTINGS}; do [ ! -e $one ] || {{ head -n 3 $one | grep -qF {quote(HEADER)} && echo settings; }} || echo own-settings; done",
                # Read from files, because glusterd may be stopped. A volume's id never changes.
                "known": f"grep -sHE '^(volume-id|UUID|operating-version)=' /var/lib/glusterd/vols/*/info {IDENTITY}; ls {REPLACING} 2>/dev/null || :",
                "management": f"[ ! -e {MANAGEMENT} ] || cat {MANAGEMENT}",
                "secure": f"[ ! -e {SECURE} ] || echo yes",
                "moving": f"[ ! -e {IN_CLEAR} ] || echo yes",
                "stale": _STALE.format(
                    certificate=CERTIFICATE,
                    key=KEY,
                    authorities=AUTHORITIES,
                    brick=re.escape(brick),
                    root=re.escape(root),
                ),
                "certificates": certificates_of(CERTIFICATE),
                "authorities": certificates_of(AUTHORITIES),
                "mounted": f"findmnt -n -o FSTYPE --mountpoint {quoted_root} | tail -n 1",
                "source": f"findmnt -n -o SOURCE --mountpoint {quoted_root} | tail -n 1",
                "under": f"findmnt -n --mountpoint {quoted_root} >/dev/null || [ ! -d {quoted_root} ] || ls -A {quoted_root} | head -n {FEW}",
                "reachable": f"timeout 10 stat -t {quoted_root} >/dev/null",
                # To see the directory underneath the mount, bind-mount its parent in a private mount namespace.
                "sealed": f'd=$(dirname {quoted_root}); [ -d "$d" ] || exit 1; command -v lsattr >/dev/null || exit 1; '
                f'unshare -m sh -c \'mount --make-rprivate / && mount --bind "$1" /mnt && lsattr -d "/mnt/$2"\' sh "$d" "$(basename {quoted_root})" '
                "2>/dev/null | cut -d' ' -f1",
            }
        )

    def answer(self, answers: probe.Answers) -> state.Store:
        """Build the node's state from the probe output.

        ``pool`` and ``volumes`` are None if glusterd is not running or does not answer.
        """
        sealed = answers["sealed"]
        info_lines = answers["known"].lines
        glusterd_info = dict(line.partition(":")[2].partition("=")[::2] for line in info_lines if line.startswith(IDENTITY))
        return state.Store(
            installed=answers["installed"].ok,
            glusterd=active_states(answers["glusterd"])[0],
            pool=state.parse_pool(answers["pool"].text) if answers["pool"].ok else None,
            volumes=state.parse_volumes(answers["volumes"].text) if answers["volumes"].ok else None,
            brick=_one_of(answers["brick"], "absent", "empty", "used", "foreign"),
            brick_id=probe.first_word(answers["brick id"]),
            brick_holds=tuple(answers["brick holds"].lines),
            brick_site=frozenset(answers["brick site"].lines),
            known=dict(_known(line) for line in info_lines if ":volume-id=" in line),
            under=tuple(answers["under"].lines),
            mounted=probe.first_word(answers["mounted"]),
            source=probe.first_word(answers["source"]),
            reachable=answers["reachable"].ok,
            management=answers["management"].text.strip() == "on",
            secure=answers["secure"].text.strip() == "yes",
            moving=answers["moving"].text.strip() == "yes",
            stale=tuple(dict.fromkeys(answers["stale"].lines)),
            certificates=parse_certificates(answers["certificates"]),
            authorities=parse_certificates(answers["authorities"]),
            uuid=glusterd_info.get("UUID"),
            operating=glusterd_info.get("operating-version"),
            replacing=REPLACING in info_lines,
            sealed="i" in sealed.text if _ATTRIBUTES.fullmatch(sealed.text.strip()) else None,
        )


def _one_of(answer: probe.Answer, *choices: str) -> str:
    word = answer.text.strip()
    if word not in choices:
        raise probe.ProbeError(f"neither {' nor '.join(choices)}: {word}")
    return word


def _known(line: str) -> tuple[str, str]:
    """Parse a grep line into the volume's name and its id without dashes.

    The line has the form ``/var/lib/glusterd/vols/NAME/info:volume-id=UUID``.
    """
    path, _, volume_id = line.partition(":volume-id=")
    return path.split("/")[-2], volume_id.strip().replace("-", "")


def settled(count: int | str) -> str:
    """Return a shell condition: this node has ``count`` peers, all connected and full pool members.

    ``count`` is a number or a shell variable.
    """
    return f'[ "$({CLI} peer status --xml | grep -c "<state>{state.CONNECTED}</state>")" = {count} ] && [ "$({CLI} peer status --xml | grep -c "<connected>1</connected>")" = {count} ]'
