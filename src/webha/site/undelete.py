"""Bring deleted WordPress posts back from a staging site."""

import re
from collections.abc import Sequence

from pyinfra import logger

from webha.machine.operations import Commands
from webha.run import fact_cache, survey
from webha.run.fact_cache import operation
from webha.run.refusal import refuse_run
from webha.run.remote import NodeRefusedError, NodeRunner, run_or_refuse
from webha.run.summary import add_final_note
from webha.settings.configured_site import ConfiguredSite
from webha.site.facts import SiteReleases, read_releases
from webha.site.operations import find_active_node
from webha_node.protocol import UndeletePosts
from webha_node.site_copy.posts import MAX_LISTED
from webha_node.system.hints import OptionHint, TaskHint


def parse_request(origin: ConfiguredSite, target: ConfiguredSite, option: object) -> list[int]:
    """Return the IDs in the option ``post``. Raises ValueError if they or the sites do not fit the command."""
    if origin.app.family != "wordpress":
        raise ValueError(f"this command is for WordPress. For {origin.app.title}, see docs/staging.md")
    if origin.staging_of != target.name:
        raise ValueError(f"{origin.name} is not a staging site of {target.name}: name the staging site first")
    words = [] if option is None else [word.strip() for word in str(option).split(",")]
    if not all(re.fullmatch(r"[0-9]{1,18}", word) for word in words):
        raise ValueError(f"{OptionHint('post', str(option))} is not a list of IDs: leave it out to see them")
    return [int(word) for word in words]


def announce_posts(origin: ConfiguredSite, target: ConfiguredSite, posts: Sequence[int]) -> bool:
    """Show what comes back, or without ``posts`` what can. Return True if there is something to do."""
    node = find_active_node(survey.query_all_nodes(SiteReleases(), root=target.root, vip=target.vip))
    try:
        with fact_cache.read_only():
            lines = (
                NodeRunner(root=target.root).call_program(node, UndeletePosts(origin.name, posts, True)).splitlines()
            )
    except NodeRefusedError as error:
        refuse_run(str(error))
    if not lines:
        add_final_note(
            f"{target.name} lacks nothing of that. To look at an earlier state, run "
            f"{TaskHint('copy_site', origin=target.name, to=origin.name)} with {OptionHint('point', 'ID')}"
        )
    elif posts:
        logger.info("%s", "\n    ".join([f"This adds to {target.name}:", *lines]))
    else:
        more = ["… and older ones, whose IDs are in wp-admin's addresses"] * (len(lines) > MAX_LISTED)
        add_final_note(
            "\n    ".join([f"{origin.name} has these, and {target.name} does not:", *lines[:MAX_LISTED], *more])
        )
        add_final_note(f"To bring one back: {TaskHint('undelete', origin=origin.name, to=target.name, post='ID')}")
    return bool(lines and posts)


@operation()
def undelete_posts(
    origin: ConfiguredSite, target: ConfiguredSite, posts: Sequence[int], nodes: Sequence[str]
) -> Commands:
    """Add posts to a site under their former IDs, with what they need. Run this on one node only.

    Nothing that the site has is replaced, and it stays open.

    + origin: the staging site that has the posts
    + target: the site that lacks them
    + posts: their IDs
    + nodes: names of all nodes in the cluster
    """
    node, all_nodes = find_active_node(read_releases(target, nodes)), NodeRunner(root=target.root)

    def add_posts() -> None:
        lines = all_nodes.call_program(node, UndeletePosts(origin.name, posts)).splitlines()
        add_final_note("\n    ".join([f"{target.name} has these again:", *lines]))
        if any(re.match(r"\d+ product,", line) for line in lines):
            add_final_note("Check each product's stock, because later orders have not reduced it.")

    yield from run_or_refuse(add_posts)
