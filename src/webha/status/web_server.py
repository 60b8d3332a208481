"""Status checks for Apache and PHP."""

from collections.abc import Iterator

from webha.apache.state import APACHE_UNIT
from webha.ground.problem import DEPLOY_HINT, Problem, build_problem, build_unknown
from webha.status import keys
from webha.status.nodes import check_each_node
from webha.status.state import ApacheStatus, ExpectedStack, LayerStatus, NodeStatuses
from webha_node.system.hints import TaskHint, format_console_command

OVERLOAD_ADVICE = "see docs/traffic.md, Overload"
_STEP = TaskHint("apache")


def check_apache(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    problems = check_each_node(statuses, lambda status: _find_node_problems(status.apache))
    problems += keys.find_site_tls_problems(statuses, expected)
    ready = [name for name, status in statuses.items() if status.apache.health == "ready"]
    note = keys.describe_private_ca_chains(statuses, expected) or keys.describe_acme_state(statuses)
    return LayerStatus(f"ready on {', '.join(ready)}{note and '; '}{note}" if ready else "", tuple(problems))


def _find_node_problems(apache: ApacheStatus) -> Iterator[Problem]:
    if apache.health != "ready":
        yield _explain_health_response(apache.health or "the health page does not answer")
    if apache.refused is None:
        yield build_unknown("whether Apache accepts the configuration on disk")
    elif apache.refused:
        text = f"Apache refuses the configuration on disk and would not start again here ({apache.refused})"
        yield build_problem("web-configuration", text, "apache2ctl -t", "correct it, then 'apache2ctl -t'")
    if apache.handed is None:
        yield build_unknown(f"whether {APACHE_UNIT} is managed by Pacemaker")
    elif not apache.handed:
        text = (
            f"{APACHE_UNIT} is not managed by Pacemaker, so 'systemctl reload' or 'restart' fails and logs do not "
            "rotate"
        )
        yield build_problem("settings-differ", text, _STEP)
    if apache.is_overloaded:
        text = "overloaded, visitors got 503 within the last minute because all PHP workers were busy"
        yield build_problem("overload", text, format_console_command("traffic"), OVERLOAD_ADVICE)


def _explain_health_response(response: str) -> Problem:
    """Explain the response of a health page that does not report ``ready``."""
    if "<?php" in response:
        return build_problem("web-server", "Apache serves PHP source code, as its PHP module is off", _STEP)
    if "503 Service Unavailable" in response:
        command = "systemctl status 'php*-fpm' 'webha-proxy*'"
        return build_problem("web-server", "Apache cannot reach PHP-FPM", command, f"{command}, or run {_STEP}")
    return build_problem("web-server", response, DEPLOY_HINT, "")
