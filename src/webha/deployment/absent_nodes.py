"""Absent nodes: what a run may change while one is down, and how it is kept from serving until it has caught up."""

from collections.abc import Collection, Iterable
from shlex import join

from pyinfra.api.command import StringCommand

from webha.deployment import scopes
from webha.deployment import values as flat
from webha.ground import shell
from webha.settings.commands import UPDATE_KEYS
from webha_node.system import behind
from webha_node.system.behind import Ban
from webha_node.system.hints import TaskHint
from webha_node.system.vip import VIP_RESOURCE

# A deploy skips these steps, because they restart daemons whose majority is needed, or set up all nodes together.
_CLUSTER_STEPS = {"cluster": "Corosync or Pacemaker", "gluster": "Gluster", "fencing": "fencing"}
_OTHER_KEYS = {"address": "the cluster's members"}
_EXIT_NO_SUCH_OBJECT = 105  # crm_error(8)


def describe_refused_changes(paths: Iterable[str], absent: Collection[str]) -> list[str]:
    """Return a message for each changed setting that a deploy cannot apply without all nodes."""
    messages = []
    for path in paths:
        steps = scopes.list_steps(path)
        subject = next((_CLUSTER_STEPS[step] for step in steps if step in _CLUSTER_STEPS), None)
        if subject := "MariaDB" if steps[:1] == ["galera"] else subject or _OTHER_KEYS.get(flat.get_key(path)):
            messages.append(
                f"{path} changes {subject}, which is not safe without {' and '.join(absent)}: set it "
                f"back for now, or first repair the cluster ({TaskHint('status')})"
            )
    return messages


def choose_bans(absent: Iterable[str], changes: Iterable[str], *, is_deploy: bool, cleaned_site: str) -> list[Ban]:
    """Return the bans that a run needs. ``changes`` are the settings and secrets that it applies."""
    if cleaned_site:
        kind = behind.CLEANING + cleaned_site
    elif is_deploy or not all(flat.has_key(path, UPDATE_KEYS) for path in changes):
        kind = behind.SETTINGS
    else:
        kind = behind.RELEASE
    return [ban for node in absent for ban in (Ban(behind.RUN, node), Ban(kind, node))]


def build_create_command(bans: Iterable[Ban]) -> StringCommand:
    """Return the command that creates the bans, and prints the ID of each one that is new."""
    script = ["has() { cibadmin --query --xpath \"//*[@id='$1']\" >/dev/null 2>&1; }"]
    script.append(f"has {VIP_RESOURCE} || {{ [ $? = {_EXIT_NO_SUCH_OBJECT} ]; exit; }}")
    script += [f"has {ban.id} || {{ {join(ban.create_command)} && echo {ban.id}; }} || exit" for ban in bans]
    return shell.build_script("\n".join(script))


def build_delete_command(bans: Iterable[Ban]) -> StringCommand:
    return shell.build_script(" && ".join(join(ban.delete_command) for ban in bans))
