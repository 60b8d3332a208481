"""Which step waits for the last member of a new cluster.

Its copy of the empty database is mostly a pause: the donor sleeps for 10 s (wsrep_sst_mariabackup, 10.11 and 11.8). Apache, Pacemaker and
the volume need no database, so a whole deploy makes them meanwhile, and the site's step waits. Members still join one by one.
"""

from typing import Any

from pyinfra.context import host

from webha.run import context


def leave_to_the_site() -> None:
    """Say that tasks/drupal.py follows tasks/galera.py in this run."""
    first: Any = context.members()[0]
    first.site_follows = True


def site_waits() -> bool:
    return hasattr(context.members()[0], "site_follows")


def note_begun() -> None:
    """Say that this run has started this host's database, and has not waited for it."""
    first: Any = context.members()[0]
    first.joining = host.name


def is_joining_here() -> bool:
    return bool(getattr(context.members()[0], "joining", None) == host.name)


def all_have_joined() -> bool:
    """Whether Galera's own step has waited for every member."""
    return not hasattr(context.members()[0], "joining")
