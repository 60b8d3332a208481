"""The command that waits until Pacemaker's nodes are online."""

from collections.abc import Iterable

from pyinfra.api.command import StringCommand

from webha.ground import shell

DIAGNOSTICS_COMMAND = "timeout 10 crm_mon -1rf; journalctl -u corosync -u pacemaker -n 15 --no-pager -o cat"


def build_online_wait_command(names: Iterable[str], seconds: int) -> StringCommand:
    conditions = " && ".join(
        f'printf \'%s\' "$s" | grep -q \'<node name="{name}".* online="true".* pending="false"\'' for name in names
    )
    return shell.build_wait_command(
        (
            f"s=$(timeout 10 crm_mon -1 --output-as=xml) && {conditions} && "
            "printf '%s' \"$s\" | grep -q 'with_quorum=\"true\"'"
        ),
        seconds,
        f"{', '.join(names)} to be online with quorum",
        DIAGNOSTICS_COMMAND,
    )
