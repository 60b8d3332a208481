"""Facts about Corosync, Pacemaker and their configuration on one node."""

from shlex import quote
from typing import ClassVar

from webha.cluster import cib, state
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, NOT_FOUND_STATUSES, Probe
from webha.machine.state import parse_active_states
from webha_node.system.files import is_blank
from webha_node.web.apache import CACHE_BYPASS_COOKIE

AUTHKEY_PATH = "/etc/corosync/authkey"
COROSYNC_CONF_PATH = "/etc/corosync/corosync.conf"
RUNNING_KEY_DIGEST_PATH = "/run/webha/corosync.authkey.sha256"
RECOVERY_MARKER_PATH = "/var/lib/webha/recovered"  # exists from tasks/recover.py until new machines have joined
RUNNING_CONF_PATH = "/run/webha/corosync.conf"
CIB_PATH = "/var/lib/pacemaker/cib/cib.xml"  # the CIB as Pacemaker last wrote it to disk


def _build_read_file_command(path: str) -> str:
    return f"[ ! -e {path} ] || cat {path}"


class Cluster(Probe[state.ClusterNodeState]):
    """The state of Corosync and Pacemaker on a node, as a :class:`webha.cluster.state.ClusterNodeState`.

    Requires root. The fact contains only a digest of the Corosync key, never the key itself.

    Example::

        host.get_fact(Cluster)
        # ClusterNodeState(installed=True, corosync="active", pacemaker="active", has_cib=True, ...)
    """

    unreadable = "cannot read the state of Pacemaker on this node: check systemctl status pacemaker"
    statuses: ClassVar = {"installed": NOT_FOUND_STATUSES, "status": ANY_EXIT_STATUS}

    def command(self) -> str:
        return probe.build_script(
            {
                "installed": "command -v corosync && command -v pacemakerd",
                "units": "systemctl show -p ActiveState --value corosync.service pacemaker.service",
                "key": (  # a blank key counts as none
                    rf"[ ! -e {AUTHKEY_PATH} ] || {{ LC_ALL=C grep -qaP '[^\x00]' {AUTHKEY_PATH}; [ $? = 1 ]; }} || "
                    f"sha256sum < {AUTHKEY_PATH}"
                ),
                "running key": (
                    f"if systemctl is-active -q corosync; then {_build_read_file_command(RUNNING_KEY_DIGEST_PATH)}; fi"
                ),
                "configuration": _build_read_file_command(COROSYNC_CONF_PATH),
                "running configuration": (
                    f"if systemctl is-active -q corosync; then {_build_read_file_command(RUNNING_CONF_PATH)}; fi"
                ),
                "cib": _build_read_file_command(CIB_PATH),
                "shipped": (
                    f"dpkg-query -W -f='${{Conffiles}}' corosync 2>/dev/null | grep -qF \" {COROSYNC_CONF_PATH} "
                    f"$(md5sum < {COROSYNC_CONF_PATH} 2>/dev/null | cut -d' ' -f1)\" && echo yes || :"
                ),
                "status": (
                    "if systemctl is-active -q pacemaker; then timeout 10 crm_mon --one-shot --inactive "
                    "--output-as=xml; else exit 1; fi"
                ),
            }
        )

    def answer(self, answers: probe.Answers) -> state.ClusterNodeState:
        """Build the node's state from the probe output; ``status`` is None if Pacemaker does not answer.

        Files that exist must be readable. Blank ones count as absent.
        """
        corosync, pacemaker = parse_active_states(answers["units"])
        configuration, cib_text = (
            "" if is_blank(answers[name].text) else answers[name].text for name in ("configuration", "cib")
        )
        stored_cib = state.parse_cib_summary(cib_text)  # an error names the query that was read last
        status = state.parse_crm_mon(answers["status"].text) if answers["status"].ok else None
        return state.ClusterNodeState(
            installed=answers["installed"].ok,
            corosync=corosync,
            pacemaker=pacemaker,
            key=probe.get_first_word(answers["key"]),
            running_key=probe.get_first_word(answers["running key"]),
            configuration=configuration or None,
            running_configuration=answers["running configuration"].text or None,
            has_cib=bool(cib_text),
            shipped=answers["shipped"].text.strip() == "yes",
            status=status,
            **vars(stored_cib),
        )


class LiveCib(Probe[cib.Cib]):
    """The CIB of the running cluster, or None if Pacemaker does not answer.

    Example::

        host.get_fact(LiveCib)
        # Cib(version="0.12", configuration="<configuration>...</configuration>")
    """

    unreadable = "Pacemaker does not answer, so its configuration cannot be read: see crm_mon -1rf"

    def command(self) -> str:
        return probe.build_script({"cib": "timeout 20 cibadmin --query"})

    def answer(self, answers: probe.Answers) -> cib.Cib:
        return cib.parse_live_cib(answers["cib"].text)


# The site identifies itself to its own nodes with the X-Webha-Site header (templates/apache/webha.conf.j2). The
# certificate is not verified, because it says nothing about whether the page is served.
PAGE_CHECK_COMMAND = (
    f"{probe.CURL_WITHOUT_PROXY} -sk -b {CACHE_BYPASS_COOKIE} -o /dev/null "
    "-m {seconds} -w '%{{http_code}} %header{{x-webha-site}} %header{{x-webha-state}}' {url}"
)


class SitePage(Probe[state.PageResponse]):
    """The HTTP response that this node gets from a URL; the status is 0 after a 15 s timeout.

    + url: URL to request
    """

    def command(self, url: str) -> str:
        return probe.build_script({"page": f"{PAGE_CHECK_COMMAND.format(seconds=15, url=quote(url))} || true"})

    def answer(self, answers: probe.Answers) -> state.PageResponse:
        return state.parse_page(answers["page"].text)
