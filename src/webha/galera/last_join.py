"""Which steps wait for the last two members of a new cluster.

A copy of the empty database is mostly a pause: the donor sleeps for 10 s (wsrep_sst_mariabackup, 10.11 and 11.8).
Apache, Pacemaker and the volume need no database. So in a whole deploy one member joins while Apache, Pacemaker and
glusterd are set up, and one while the volume is made and the release unpacked; the site's step waits for it. Members
still join one by one.
"""

from typing import Any

from pyinfra.context import host

from webha.run import context


def leave_to_the_site() -> None:
    """Say that tasks/gluster.py and tasks/drupal.py follow tasks/galera.py in this run."""
    first: Any = context.get_cluster_hosts()[0]
    first.site_follows = True


def site_waits() -> bool:
    return hasattr(context.get_cluster_hosts()[0], "site_follows")


def note_begun(following: str | None) -> None:
    """Say that this run has started this host's database and has not waited for it, and that the last node is
    ``following``, if one is.
    """
    first: Any = context.get_cluster_hosts()[0]
    first.joining, first.joins_next = host.name, following


def is_joining_here() -> bool:
    return bool(getattr(context.get_cluster_hosts()[0], "joining", None) == host.name)


def is_next_here() -> bool:
    return bool(getattr(context.get_cluster_hosts()[0], "joins_next", None) == host.name)


def another_follows() -> bool:
    return getattr(context.get_cluster_hosts()[0], "joins_next", None) is not None


def all_have_joined() -> bool:
    """Whether Galera's own step has waited for every member."""
    return not hasattr(context.get_cluster_hosts()[0], "joining")


def is_left_to_the_site() -> bool:
    return not all_have_joined()
