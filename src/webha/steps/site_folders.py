"""The parts of tasks/apache.py that concern each site's folders."""

from webha.apache import operations as apache
from webha.machine import operations as machine
from webha.run import context
from webha.settings.schema import Settings
from webha.site import writable_folders


def prepare_web_roots() -> None:
    """Add the operations that give each site a web root, without the writable folders that left its settings."""
    for settings in context.iterate_sites():
        site = settings.site
        apache.webroot(name=f"{site.name_step('Apache')}: web root", docroot=site.root)

        writable_folders.unlink_removed_folders(
            name=f"{site.name_step('Apache')}: removed writable folders unlinked",
            folders=site.writable_folders,
            root=site.root,
        )


def publish_writable_folders(data: Settings) -> None:
    """Add the operation that tells the nodes which writable folders to link. Apache must already protect them."""
    machine.managed_files(
        name="Apache: list of writable folders",
        files=[writable_folders.render_folder_list(site.writable_folders, site.root) for site in data.sites],
    )
