"""Shell text for facts that look into a site's folder on the volume."""

from shlex import quote

from webha_node.system.sites import get_further_name, get_volume_mount


def build_mount_check(root: str) -> str:
    """Return a command that succeeds if the volume with the site's folder is mounted."""
    return f"findmnt -n -o FSTYPE --mountpoint {quote(get_volume_mount(root))} | grep -qx fuse.glusterfs"


def build_missing_site_check(root: str, if_missing: str = ":") -> str:
    """Return commands that run ``if_missing`` and exit, if the volume answers but lacks this further site's folder."""
    if not get_further_name(root):
        return ""
    volume = quote(get_volume_mount(root))
    return f"timeout 10 ls -d {volume}/. >/dev/null || exit 1; [ -d {quote(root)} ] || {{ {if_missing}; exit 0; }}; "


def build_enter_script(root: str) -> str:
    """Return commands that enter the site's folder.

    They exit with 0 if there is nothing to report, because the volume is not mounted or lacks the folder. If the volume
    does not respond, they fail: the state is unknown.
    """
    return (
        f"grep -qs ' {get_volume_mount(root)} fuse.glusterfs ' /proc/mounts || exit 0; "
        f"{build_missing_site_check(root)}cd {quote(root)} && timeout 10 ls -d . >/dev/null || exit 1"
    )
