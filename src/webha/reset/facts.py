"""Facts about the packages, files and data that a reset would remove from a node."""

import re
from shlex import quote
from typing import ClassVar

from webha.cluster.facts import Cluster
from webha.galera.facts import Galera
from webha.gluster.facts import Gluster
from webha.ground import probe
from webha.ground.conversions import to_tuple
from webha.ground.fact import ANY_EXIT_STATUS, ParallelProbe, Probe, parse_nested_fact
from webha.machine.facts import INSTALLED_PACKAGES_FILE
from webha.machine.state import get_dpkg_lines
from webha.reset import decisions
from webha.site.facts import SiteInstallation

PROBE_TIMEOUT_SECONDS = 45  # for all layers together; two gluster commands may take 20 s each
# dpkg's abbreviated status of a package that is neither purged nor unknown
_PRESENT_PACKAGE_PATTERN = re.compile(r"[hirp][^n ].? ")


class LayerLeftovers(Probe[decisions.Leftovers]):
    """The managed packages and paths of one layer that are still on the node.

    Both lists are empty once the layer is fully removed.

    + packages: names of the packages to look for
    + paths: absolute paths to look for
    """

    unreadable = (
        "cannot read which of this layer's packages and files are left: check dpkg --audit, then run this again"
    )
    statuses: ClassVar = {"packages": (1,), "superfluous": ANY_EXIT_STATUS}

    def command(self, packages: str | tuple[str, ...], paths: str | tuple[str, ...]) -> str:
        """Return the script that queries dpkg, the record of installed packages, apt and the file system.

        A package counts even if only its configuration files remain. Apt's history covers the time before the record
        existed.
        """
        package_queries = {
            "packages": (
                f"dpkg-query -W -f='${{db:Status-Abbrev}} ${{Package}}\\n' {' '.join(map(quote, to_tuple(packages)))}"
            ),
            "record": f"[ ! -e {INSTALLED_PACKAGES_FILE} ] || cat {INSTALLED_PACKAGES_FILE}",
            "history": (
                "for f in $(ls -rv /var/log/apt/history.log* 2>/dev/null); do zcat -f $f; "
                "done | grep -E '^(Start-Date|Commandline|Install|Remove|Purge): '; true"
            ),
            # A package that is marked as automatic and that other software needs no longer counts as managed.
            "manual": "apt-mark showmanual",
            "superfluous": decisions.LIST_AUTOREMOVABLE_SCRIPT,
        }
        path_checks = "".join(f"ours {quote(path)} && echo {quote(path)}; " for path in to_tuple(paths))
        return probe.build_script(
            (package_queries if to_tuple(packages) else {})
            | {"paths": f"{decisions.IS_MANAGED_PATH_SCRIPT}\n{path_checks}true"}
        )

    def answer(self, answers: probe.Answers) -> decisions.Leftovers:
        """Return the managed paths, and the managed packages that are installed or not yet purged."""
        paths = tuple(answers["paths"].lines)
        if "packages" not in answers:
            return decisions.Leftovers((), paths)
        managed = decisions.find_managed_packages(answers["record"].lines, answers["history"].text)
        removable = {*answers["manual"].lines, *answers["superfluous"].lines}
        if not answers["superfluous"].ok:  # a purge was interrupted, so its packages must still be removed
            removable |= managed
        present = [line.split() for line in get_dpkg_lines(answers["packages"]) if _PRESENT_PACKAGE_PATTERN.match(line)]
        remaining = [
            fields[-1]
            for fields in present
            if fields[-1] in managed and (fields[-1] in removable or fields[0][1] != "i")
        ]
        return decisions.Leftovers(tuple(remaining), paths)


class ErasableLayers(ParallelProbe[decisions.NodeLayers]):
    """The state of the Galera, Pacemaker, Gluster and site layers, which a reset would erase.

    A layer that does not respond is None. Requires root.

    + brick: path of the node's Gluster brick
    + root: mount point of the volume
    + database: name of the site's database
    + user: name of the site's database user
    """

    def command(self, brick: str, root: str, database: str, user: str) -> str:
        return probe.build_parallel_script(
            {
                "galera": Galera().command(),
                "cluster": Cluster().command(),
                "gluster": Gluster().command(brick, root),
                "drupal": SiteInstallation().command(root, database, user),
            },
            PROBE_TIMEOUT_SECONDS,
        )

    def answer(self, answers: probe.Answers) -> decisions.NodeLayers:
        return decisions.NodeLayers(
            galera=parse_nested_fact(Galera(), answers["galera"]),
            cluster=parse_nested_fact(Cluster(), answers["cluster"]),
            gluster=parse_nested_fact(Gluster(), answers["gluster"]),
            drupal=parse_nested_fact(SiteInstallation(), answers["drupal"]),
        )
