"""Import the database and uploads of an existing site.

First set site_source to the site's code, and deploy with --data site_install=False. One archive, such as a hosting
provider's backup, may be given for several options.

Options:
    --data site=NAME          the site, if there are several
    --data database=DUMP      the SQL dump to import
    --data files=ARCHIVE      the uploads to import
    --data private=ARCHIVE    Drupal's private files

See docs/sites.md.
"""

from functools import partial

from pyinfra.api.exceptions import PyinfraError

from webha.deployment import run as deployment
from webha.ground.cache_dir import CACHE_DIR
from webha.machine import operations as machine
from webha.programs import values as programs
from webha.run import context
from webha.site import preflight
from webha.site.settings_files import render_update_script
from webha.site.transfer import dumps, inputs, operations
from webha.site.transfer.dump_tables import require_usable_tables
from webha.site.transfer.uploads import read_uploads_archive
from webha_node.system.hints import OptionHint

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()
    step = data.site.name_step("Site")
    location = data.site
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
        if (uploads_path or private_path) and context.is_command_run() and context.is_first_node():
            preflight.require_importable_dump(data, dump.checksum)

    machine.managed_files(
        name=f"{step}: programs on the nodes",
        files=[*programs.build_program_files(nodes), *render_update_script(data.site.app, data.site.root)],
    )

    operations.import_data(
        name=f"{step}: import uploads",
        what="files",
        path=context.call_or_abort(read_uploads_archive, uploads_path) if uploads_path else None,
        nodes=[member.name for member in nodes],
        where=location,
        _if=context.is_first_node,
    )

    operations.import_data(
        name=f"{step}: import private files",
        what="private",
        path=context.call_or_abort(partial(read_uploads_archive, private=True), private_path) if private_path else None,
        nodes=[member.name for member in nodes],
        where=location,
        _if=context.is_first_node,
    )

    operations.import_data(
        name=f"{step}: import database",
        what="database",
        path=dump,
        nodes=[member.name for member in nodes],
        where=location,
        _if=context.is_first_node,
    )
