"""Bring deleted WordPress products, pages or images back from a staging site, while the live site stays open.

Without the option post, it lists what the staging site has and the live site lacks. To fill the staging site from a
restore point, use webha copy with the option point.

Options:
    --data origin=FROM    the staging site that has them (required)
    --data to=TO          the site that has lost them (required)
    --data post=ID,ID     their IDs; their images, variations, categories and comments come back too

See docs/staging.md.
"""

from webha.deployment import run as deployment
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import copies, copy_decisions, undelete

tolerate_absent_nodes()

if context.is_cluster_node():
    deployment.start_command()
    origin, target = context.call_or_abort(copy_decisions.select_origin_and_target, context.get_settings())
    option = context.get_command_line_data().get("post")
    posts = context.call_or_abort(undelete.parse_request, origin.site, target.site, option)
    copies.require_code(origin.site)

    if context.is_first_node() and undelete.announce_posts(origin.site, target.site, posts):
        undelete.undelete_posts(
            name=f"Undelete: posts of {origin.site_name} on {target.site_name}",
            origin=origin.site,
            target=target.site,
            posts=posts,
            nodes=context.list_run_names(),
        )
