"""Node variants: machines that differ from Debian's image through policy, locale or earlier use.

A variant is a set of layers on the base image, built once by the scripts in lab/variants (lab/layers.py), so a reset
takes no longer than without it. The lab's own SSH logins identify themselves with ``WEBHA_LAB``, which the hardened
sshd accepts. The aim is to test the deploy on such machines, not the tests' own commands.
"""

from dataclasses import dataclass

from lab.layout import VARIANT_FILE

PLAIN = "plain"
PACKAGED = "packaged"  # only for the lab's tests; real machines are not like this


@dataclass(frozen=True)
class Variant:
    """A customised kind of node.

    + name: the name used with ``--variant``
    + about: a one-line description
    + everywhere: scripts that build the layers of every node, lowest first
    + first: scripts that build additional layers for the first node
    + login: the SSH user for pyinfra under ``script/lab run``
    + own_brick: whether /gluster is a separate file system
    + by_hand: (node, command) pairs for manual steps that a deploy asks for instead of doing them
    + farewell: (node, command) pairs for the manual steps needed before a reset
    """

    name: str
    about: str
    everywhere: tuple[str, ...] = ()
    first: tuple[str, ...] = ()
    login: str = "root"
    own_brick: bool = False
    by_hand: tuple[tuple[str, str], ...] = ()
    farewell: tuple[tuple[str, str], ...] = ()


VARIANTS = {
    variant.name: variant
    for variant in (
        Variant(PLAIN, "as the image leaves it"),
        Variant(
            "hardened",
            "umask 027, no program in /tmp, ip_nonlocal_bind, no sftp, talking shells, log-in as a user with sudo",
            everywhere=("hardened",),
            login="debian",
        ),
        Variant(PACKAGED, "with the packages of a deploy, in Debian's default configuration", everywhere=("packaged",)),
        Variant("spanish", "es_ES.UTF-8 for everybody, Europe/Madrid", everywhere=("spanish",)),
        Variant(
            "used",
            (
                "an Apache with a site, fail2ban, unattended-upgrades, cron; a database on the first node; "
                "/gluster a disk of its own"
            ),
            everywhere=("used",),
            first=("used-first",),
            own_brick=True,
            by_hand=(("nodoha", "systemctl stop mariadb"),),
            farewell=(("nodoha", "mariadb-dump legacy > /root/legacy.sql && mariadb -e 'DROP DATABASE legacy'"),),
        ),
    )
}


def get_current_variant() -> Variant:
    """Return the variant of the running lab, or the plain variant if the lab is down."""
    return VARIANTS[VARIANT_FILE.read_text().strip() if VARIANT_FILE.exists() else PLAIN]
