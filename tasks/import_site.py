"""Import the database and uploads of an existing site.

First set site_source to the site's code, and deploy with --data site_install=False. One archive, such as a hosting
provider's backup, may be given for several options. A plain import needs an empty database, and only adds uploads.
With the option replace, the site is saved as a restore point, and its data becomes equal to what you give.
A site that has never been live stays quiet until webha live.

Options:
    --data site=NAME          the site; needed with several live sites
    --data database=DUMP      the SQL dump to import
    --data files=ARCHIVE      the uploads to import, as an archive or a folder
    --data private=ARCHIVE    Drupal's private files, as an archive or a folder
    --data replace=True       replace the database and the uploads, instead of adding to them
    --data confirm=CLUSTER    the cluster's name, to replace them
    --data live=True          the site is live afterwards; with replace, it may also be live before
    --data max_delete=COUNT   the number of uploads that this may delete; by default half, or 100
    --data force=True         accept changed values, broken views and lost settings; keep uploads that differ

See docs/moving-in.md.
"""

from functools import partial

from pyinfra.api.exceptions import PyinfraError

from webha.deployment import run as deployment
from webha.ground.cache_dir import CACHE_DIR
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import modes, preflight
from webha.site.transfer import announcements, dumps, inputs, operations, replacing
from webha.site.transfer.dump_tables import require_usable_tables
from webha.site.transfer.uploads import read_uploads_once
from webha.steps import site_update
from webha_node.system.hints import OptionHint

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = context.list_run_names()
    data = context.get_site_settings()
    step = data.site.name_step("Site")
    dump_path, uploads_path, private_path = context.call_or_abort(
        inputs.parse_import_paths, data.database, data.files, data.private
    )

    if private_path and data.site.app.name != "drupal":
        raise PyinfraError(
            f"only Drupal has private files, but the setting app is {data.site.app.name!r}: leave out "
            f"{OptionHint('private', 'ARCHIVE')}"
        )

    preflight.require_same_application(data)

    dump = context.call_or_abort(dumps.prepare_dump, dump_path, CACHE_DIR) if dump_path else None
    if dump_path and dump:
        require_usable_tables(dump_path, dump.tables, data.site.app, data.site.root)
        # An earlier task of the same run may still have to create the site.
        if (uploads_path or private_path) and not data.replace and context.is_command_run() and context.is_first_node():
            preflight.require_importable_dump(data, dump.checksum)

    uploads = {
        what: context.call_or_abort(partial(read_uploads_once, private=what == "private"), path)
        for what, path in (("files", uploads_path), ("private", private_path))
        if path
    }
    salts = announcements.read_salts(data.site, is_forced=data.force) if dump and context.is_first_node() else {}

    site_update.install_programs_and_update_script(step, data, nodes)

    if uploads and not (data.replace or data.force):
        replacing.require_no_other_uploads(
            name=f"{step}: no other uploads have these names",
            uploads=uploads,
            nodes=names,
            where=data.site,
            _if=context.is_first_node,
        )

    modes.prepare_arrival(step, data, names)

    if not data.replace:
        for what, title in (("files", "uploads"), ("private", "private files")):
            operations.import_data(
                name=f"{step}: import {title}",
                what=what,
                path=uploads.get(what),
                nodes=names,
                where=data.site,
                _if=context.is_first_node,
            )

        operations.import_data(
            name=f"{step}: import database",
            what="database",
            path=dump,
            nodes=names,
            where=data.site,
            salts=salts,
            accepts_damage=data.force,
            _if=context.is_first_node,
        )
    elif context.is_first_node():
        replacing.replace_site_data(
            name=f"{step}: replace its data",
            plan=replacing.plan_replacement(data, names, dump, uploads, salts),
            nodes=names,
            where=data.site,
        )

    modes.finish_arrival(step, data, names, goes_live=data.live)
