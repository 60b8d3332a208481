"""The fact that reads a node's /etc/hosts and cloud-init's template for it."""

from dataclasses import dataclass
from typing import ClassVar

from webha.ground import probe
from webha.ground.conversions import JsonSerializable
from webha.ground.fact import Probe

HOSTS_FILE = "/etc/hosts"
FILE_EXISTS_STATUS = 3  # the probe's exit status if the template exists
CLOUD_INIT_TEMPLATE = "/etc/cloud/templates/hosts.debian.tmpl"


@dataclass(frozen=True)
class HostsState(JsonSerializable):
    """The content of /etc/hosts and of cloud-init's template, which is None if the node has none."""

    hosts: str
    template: str | None


class HostsFiles(Probe[HostsState]):
    r"""The content of the node's /etc/hosts and of cloud-init's template for it.

    Example::

        host.get_fact(HostsFiles)
        # HostsState(hosts="127.0.0.1 localhost\n…", template=None)
    """

    statuses: ClassVar = {"template": (FILE_EXISTS_STATUS,)}

    def command(self) -> str:
        return probe.build_script(
            {
                # The file is written back as it was read, so it must be valid UTF-8.
                "hosts": f"iconv -f UTF-8 -t UTF-8 {HOSTS_FILE} >/dev/null && cat {HOSTS_FILE}",
                "template": (
                    f"[ ! -e {CLOUD_INIT_TEMPLATE} ] || {{ iconv -f UTF-8 -t UTF-8 {CLOUD_INIT_TEMPLATE} >/dev/null "
                    f"&& cat {CLOUD_INIT_TEMPLATE} && exit {FILE_EXISTS_STATUS}; }}"
                ),
            }
        )

    def answer(self, answers: probe.Answers) -> HostsState:
        """Return the content of both files. Exit status 3 of the template query means that it exists."""
        template = answers["template"]
        return HostsState(
            answers["hosts"].text + "\n", template.text + "\n" if template.status == FILE_EXISTS_STATUS else None
        )
