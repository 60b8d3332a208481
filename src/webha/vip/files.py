"""The optional resource agents, and the files that make MariaDB and apt cooperate with failover."""

from webha.ground import render
from webha.ground.manifest import NODE_ARCHIVE, build_program_command
from webha.machine.operations import File
from webha.settings.schema import Settings
from webha.vip import manifest
from webha_node.upkeep.apt_hook import NO_TURN_EXIT_STATUS
from webha_node.web import object_cache, processes


def build_gateway_agent_files(settings: Settings) -> list[File]:
    """Return the resource agent for the route to the virtual IP's gateway, if a gateway is configured."""
    if not settings.vip_gateway and not settings.vip6_gateway:
        return []
    return [File(manifest.GATEWAY_AGENT_PATH, render.render("vip/gateway-agent.sh.j2"), mode="755")]


def build_cache_agent_files(settings: Settings) -> list[File]:
    """Return the resource agent that empties the object caches, if any site has one."""
    agent = render.render(
        "vip/cache-agent.sh.j2",
        sockets=object_cache.get_socket_path("*"),
        marker=manifest.CACHE_MARKER,
        job_pattern=processes.JOB_PATTERN,
    )
    return [File(manifest.CACHE_AGENT_PATH, agent, mode="755")] if settings.cached_sites else []


def build_service_hook_files(settings: Settings) -> list[File]:
    """Return the files that move the virtual IP before MariaDB stops, and let one node at a time run apt's upgrades."""
    return [
        File(
            manifest.MARIADB_DROP_IN,
            render.render("vip/mariadb.service.conf.j2", program=build_program_command("departure")),
        ),
        File(
            manifest.APT_UPGRADE_DROP_IN,
            render.render("vip/apt-daily-upgrade.service.conf.j2", program=build_program_command("upgrades")),
        ),
        File(
            manifest.APT_CONFIG,
            render.render(
                "vip/apt.conf.j2",
                archive=NODE_ARCHIVE,
                program=build_program_command("upgrade-hook"),
                is_daily=settings.debian_updates,
                refused=NO_TURN_EXIT_STATUS,
            ),
        ),
    ]
