"""Update the site to another release on all nodes, and run that release's database updates.

The release is the one in the setting site_source, drupal_archive or drupal_version, or else the newest. If the update
fails, code and database are rolled back. See docs/sites.md.
"""

from pyinfra.context import host

from webha.machine import operations as machine
from webha.programs.values import build_program_files
from webha.run import context
from webha.site import operations, preflight
from webha.site.changed_code import repair_code
from webha.site.facts import AptCandidate, SiteReleases
from webha.site.settings_files import render_update_script
from webha.site.source import download, requested
from webha.site.source.feed import read_release_settings

if context.is_cluster_node():
    nodes = context.start_run()
    data = context.get_settings()
    location = data.site
    debian = context.get_debian_release()
    app = data.site.app

    preflight.require_same_application(data)

    machine.managed_files(
        name="Site: programs on the nodes", files=[*build_program_files(nodes), *render_update_script(app)]
    )

    if context.is_first_node():
        package_candidate = (
            host.get_fact(AptCandidate, package=app.package) if app.package and not data.site.source else None
        )
        desired_release = context.call_or_abort(
            requested.resolve_release,
            context.call_or_abort(
                download.choose_release,
                read_release_settings(data, debian),
                debian,
                data.site.release.feed,
                None,
                package_candidate,
            ),
            requested.is_stored_locally(
                data.site.code_location, host.get_fact(SiteReleases, root=data.site.root, vip=data.active_address)
            ),
        )

        operations.unpack_release(name="Site: release unpacked", wanted=desired_release, where=location)

        operations.activate_release(
            name="Site: release active on all nodes",
            wanted=desired_release,
            nodes=[member.name for member in nodes],
            where=location,
        )

        operations.prune_releases(
            name="Site: old releases removed",
            keep=data.site.releases_to_keep,
            nodes=[member.name for member in nodes],
            where=location,
        )

        operations.report_code_files(
            name="Site: scripts and settings among the code",
            app=app.name,
            root=data.site.root,
            brick=data.gluster_brick,
            _if=context.is_first_node,
        )

    repair_code(name="Site: each node's code matches the release", root=data.site.root)
