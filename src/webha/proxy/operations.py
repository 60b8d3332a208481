"""The fact and the operation that keep the PHP proxy running with its current configuration."""

from pyinfra.context import host

from webha.galera.facts import TLS_CA_PATH, TLS_KEY_PAIR_PATH
from webha.ground import probe, shell
from webha.ground.fact import Probe
from webha.ground.scripts import load_script
from webha.machine.operations import Commands, disable_package_service
from webha.machine.validation import ConfigValidator
from webha.proxy import manifest
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.web import proxy

PROXY_VALIDATOR = ConfigValidator("HAProxy", manifest.CONFIG_PATH, '/usr/sbin/haproxy -c -f "$1"')
_LOADED_FILES = (manifest.CONFIG_PATH, manifest.TMPFILES, "/usr/sbin/haproxy")


class ProxyIsCurrent(Probe[bool]):
    """Whether the PHP proxy is enabled, runs, and has loaded the configuration and keys that are on disk."""

    def command(self) -> str:
        # Only a proxy that passes pages to other nodes loads the keys, and only then does a rotation reload it.
        keys = f"$(grep -osF -e {TLS_KEY_PAIR_PATH} -e {TLS_CA_PATH} {manifest.CONFIG_PATH})"
        changed = f"find {' '.join(_LOADED_FILES)} {keys} -cnewer {manifest.LOADED_MARKER} 2>/dev/null"
        return probe.build_script(
            {
                "proxy": f"systemctl -q is-active {manifest.UNIT} && systemctl -q is-enabled {manifest.UNIT} && "
                f'[ -e {manifest.LOADED_MARKER} ] && [ -z "$({changed})" ] && echo current || :'
            }
        )

    def answer(self, answers: probe.Answers) -> bool:
        return "current" in answers["proxy"].lines


@operation()
def proxy_service() -> Commands:
    """Ensure that the PHP proxy runs with the configuration and keys that are on disk.

    A reload lets open requests finish. The package's own service is disabled if this project installed the package.
    """
    if read_or_refuse(ProxyIsCurrent, f"cannot read the state of the PHP proxy: run systemctl status {manifest.UNIT}"):
        host.noop("the proxy runs what is on disk")
        return
    yield from disable_package_service(manifest.PACKAGE)
    yield shell.build_script(load_script("proxy/reload"), manifest.UNIT, proxy.ADMIN_SOCKET, manifest.LOADED_MARKER)
