"""The object cache's packages and unit on a node."""

from webha.ground.manifest import Component
from webha_node.system.sites import add_label
from webha_node.web import object_cache

SERVER_PACKAGES = {12: "redis-server", 13: "valkey-server"}  # by Debian release; each has a unit of the same name


def build_cache_part(site: str) -> Component:
    return Component(f"object cache of the site {site}", units=(add_label(object_cache.UNIT, site),))
