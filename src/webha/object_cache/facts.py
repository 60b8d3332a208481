"""The fact that finds the object caches which need a start or a restart."""

from shlex import quote

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.manifest import UNIT_DIR
from webha_node.system.sites import add_label
from webha_node.web import object_cache


class OutdatedCaches(Probe[tuple[str, ...]]):
    """The sites whose object cache is stopped, disabled, or older than its unit file.

    + sites: names of the sites to check
    """

    def command(self, sites: tuple[str, ...]) -> str:
        checks = [
            f"[ -S {socket} ] && [ -e {UNIT_DIR}/multi-user.target.wants/{unit} ] && "
            f'[ -z "$(find {UNIT_DIR}/{unit} -newer {socket})" ] || echo {quote(site)}'
            for site in sites
            for unit, socket in [(add_label(object_cache.UNIT, site), object_cache.get_socket_path(site))]
        ]
        return probe.build_script({"outdated caches": "; ".join(checks) or "true"})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        return tuple(answers["outdated caches"].lines)
