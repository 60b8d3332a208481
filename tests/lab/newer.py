"""Newer packages for the lab's nodes: Debian's own, rebuilt with a higher version in a repository on each node."""

import time

from tests.lab.nodes import everywhere

PACKAGES = ("mariadb-server", "mariadb-server-core", "corosync")
_OFFER = """
set -e
rm -rf /srv/newer /etc/apt/sources.list.d/newer.list; apt-get -q update > /dev/null
mkdir -p /srv/newer; cd /srv/newer
for name in @NAMES@; do
  apt-get -q download "$name=$(apt-cache madison $name | awk 'NR == 1 { print $3 }')" > /dev/null
  dpkg-deb -R "$name"_*.deb tree; rm -f "$name"_*.deb
  sed -i "s/^Version: .*/&@SUFFIX@/" tree/DEBIAN/control
  dpkg-deb -Znone -b tree $name.deb > /dev/null; rm -rf tree
done
for file in *.deb; do
  dpkg-deb -f $file; printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $file $(stat -c %s $file) $(sha256sum $file | cut -d' ' -f1)
done > Packages
echo 'deb [trusted=yes] file:/srv/newer ./' > /etc/apt/sources.list.d/newer.list
apt-get -q update > /dev/null
"""  # noqa: E501


def offer_packages() -> str:
    """Offer every node a version of ``PACKAGES`` that is newer than all earlier offers; return its version suffix."""
    suffix = f"+newer{int(time.time())}"
    everywhere(_OFFER.replace("@NAMES@", " ".join(PACKAGES)).replace("@SUFFIX@", suffix))
    return suffix


def list_upgraded_nodes(suffix: str) -> list[str]:
    """Return the nodes that have installed the version with ``suffix``."""
    versions = everywhere(f"dpkg-query -W -f '${{Version}}' {PACKAGES[0]}")
    return [node for node, version in versions.items() if version.endswith(suffix)]
