"""Newer packages for the lab's nodes: Debian's own, rebuilt with a higher version in a repository on each node."""

from tests.lab.nodes import everywhere

PACKAGES = ("mariadb-server", "mariadb-server-core", "corosync")
_OFFER = """
set -e
rm -rf /srv/newer /etc/apt/sources.list.d/newer.list; apt-get -q update > /dev/null
mkdir -p /srv/newer; cd /srv/newer
for name in @NAMES@; do
  apt-get -q download "$name=$(apt-cache madison $name | awk 'NR == 1 { print $3 }')" > /dev/null
  dpkg-deb -R "$name"_*.deb tree; rm -f "$name"_*.deb
  sed -i "s/^Version: .*/&+newer@NUMBER@/" tree/DEBIAN/control
  dpkg-deb -Znone -b tree $name.deb > /dev/null; rm -rf tree
done
for file in *.deb; do
  dpkg-deb -f $file; printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $file $(stat -c %s $file) $(sha256sum $file | cut -d' ' -f1)
done > Packages
echo 'deb [trusted=yes] file:/srv/newer ./' > /etc/apt/sources.list.d/newer.list
apt-get -q update > /dev/null
"""  # noqa: E501


def offer(number: int = 1, names: tuple[str, ...] = PACKAGES) -> None:
    """Have every node find a newer version of the packages ``names``."""
    everywhere(_OFFER.replace("@NAMES@", " ".join(names)).replace("@NUMBER@", str(number)))


def installed(number: int = 1, name: str = PACKAGES[0]) -> list[str]:
    """Return the nodes that have that version."""
    versions = everywhere(f"dpkg-query -W -f '${{Version}}' {name}")
    return [node for node, version in versions.items() if version.endswith(f"+newer{number}")]
