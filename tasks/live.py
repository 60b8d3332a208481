"""Make a quiet site live: it then runs cron, sends mail and calls other servers.

A site is quiet after its first import, and after a restore onto bare machines. Stop the original first, because both
would act with the same keys. From now on, this cluster also prunes the site's older restore points.

Options:
    --data site=NAME    the site; by default all

See docs/moving-in.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context, summary
from webha.run.refusal import refuse_run
from webha.site import modes
from webha_node.system.hints import TaskHint

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = context.list_run_names()

    install_programs("Live", nodes)

    for settings in context.iterate_sites(context.get_site_option()):
        site = settings.site
        if settings.site_quiet:
            refuse_run(f"{site.message_prefix}site_quiet is set: remove it, and run {TaskHint('deploy')}")
        if site.staging_of:
            if context.get_site_option() == site.name:
                refuse_run(f"{site.name} is a staging site: remove its staging_of, and run {TaskHint('deploy')}")
            continue

        modes.site_mode(
            name=f"{site.name_step('Live')}: cron, mail and outbound connections",
            event=modes.Event.GO_LIVE,
            where=site,
            nodes=names,
            _if=context.is_first_node,
        )

        summary.add_result_note(f"{site.message_prefix}The site is live.")
