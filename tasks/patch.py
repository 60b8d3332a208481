"""Update or add WordPress's plugins, themes, core and translations, and write them into site_source.

WordPress downloads them on the active node, and this machine verifies them against wordpress.org. They are deployed as
a new release, which is undone if it breaks a page. The core's name is wordpress. See docs/updates.md.

Options:
    --data site=NAME                 the site; needed with several live sites
    --data only=NAME,NAME            update only these
    --data skip=NAME,NAME            update all but these
    --data accept=NAME,NAME          trust these without verification, such as paid plugins
    --data add_plugin=NAME,NAME      add these plugins from wordpress.org
    --data add_theme=NAME,NAME       add these themes from wordpress.org
    --data add_language=NAME,NAME    add these languages, such as es_ES
    --data same_branch=True          keep the core on its installed branch, such as 7.0
    --data keep_going=True           if an update cannot be downloaded, apply the others and exit with 1
    --data staging=NAME              update and check this staging site first
    --data discard=True              discard what was changed in that staging site's wp-admin
    --data check_pages=False         keep the release even if a page that worked before now fails
"""

from functools import partial

from webha.deployment import run as deployment
from webha.patch.plan import download_updates, plan_patch, require_live_site, select_sites
from webha.patch.selection import Selection
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import edits, preflight
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    deployment.start_step("update")
    names = context.list_run_names()
    live, options = context.get_site_settings(), context.get_command_line_data()
    sites = context.call_or_abort(select_sites, live, options.get("staging"))
    selection = context.call_or_abort(Selection.parse, options)

    require_live_site(live.site)
    preflight.require_same_application(live)
    edits.require_no_edits(sites[0])

    if context.is_first_node() and (
        plan := context.call_or_abort(plan_patch, live, partial(download_updates, selection))
    ):
        site_update.apply_patch("Patch", sites, names, plan)
