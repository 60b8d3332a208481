"""An import that replaces a site's data. It runs on the active node, after the site has been closed and saved."""

import json
from contextlib import ExitStack
from pathlib import Path

from webha_node import protocol
from webha_node.gluster.healing import LocalBrick
from webha_node.site import layout, replacement, writable
from webha_node.site.application import Application
from webha_node.site.model import Site
from webha_node.site.program import verify_imported_front_page
from webha_node.site.release_lock import lock_releases
from webha_node.site.transfer import importer, mirror
from webha_node.site_copy.data import forget_rollbacks
from webha_node.system.refusal import ChangeRefusedError


def print_uploads(site: Site, brick: LocalBrick, request: protocol.ListUploads) -> None:
    print(json.dumps({what: mirror.list_uploads(Path(site.root), brick, what) for what in request.kinds}))


def replace_data(site: Site, brick: LocalBrick, request: protocol.ReplaceData) -> None:
    """Replace the parts that the request has, and open the site if that succeeds."""
    application, root = Application(site), Path(site.root)
    changes = [mirror.Change(**fields) for fields in request.changes]
    with lock_releases(root), ExitStack() as stack:
        marker = replacement.read_marker(root)
        if marker is None or marker.kind != replacement.IMPORT:
            raise ChangeRefusedError("another command has changed the site since it was saved: run this again")
        app, release = importer.detect_current_app(root), layout.get_current_release(root) or ""
        stack.callback(writable.delete_discarded_folders, root)
        stack.enter_context(replacement.close_site(root, marker))
        for change in changes:
            mirror.apply_change(root, brick, change)
            Path(change.archive).unlink()
        writable.remove_cache_folders(root, app)
        if release:
            writable.create_folders(root, release)
        if request.dump:
            forget_rollbacks(root)
            importer.begin_import(site.database)
            importer.import_database(
                application,
                Path(request.dump),
                request.checksum,
                salts=request.salts,
                accepts_damage=request.accepts_damage,
            )
            Path(request.dump).unlink()
        elif request.has_tables:
            application.rebuild_caches(release)  # Drupal's refer to the styles and scripts among the uploads
    if request.dump or request.has_tables:
        application.reload_web_server()
        verify_imported_front_page(application)
