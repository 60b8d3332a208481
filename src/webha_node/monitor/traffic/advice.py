"""Put an incident into words: its cause, and the next step."""

import json
import shlex
from collections.abc import Callable

from webha_node.monitor.traffic import cpu_use, php_logs
from webha_node.monitor.traffic.causes import Incident, Kind, parse_trace, rank_traces
from webha_node.monitor.traffic.query_log import QUERY_LOG
from webha_node.monitor.traffic.tally import SEPARATOR, Subject
from webha_node.system.hints import TaskHint, format_console_command, format_logs_command

Advice = tuple[str, str]
_CONSUMERS = {
    cpu_use.STOLEN: ("the hypervisor withholds the CPUs", "Ask your provider, or move to another machine."),
    "pacemaker.service": ("Apache uses the CPUs", "See docs/traffic.md."),  # Pacemaker starts it
}


def describe_incident(incident: Incident, site: str) -> Advice:
    """``site`` is the value for --site, which is empty on a cluster with one site."""
    return _DESCRIBERS[incident.kind](incident, site)


def _name_slow_pages(incident: Incident) -> str:
    top = next(iter(incident.evidence.rank_urls(Subject.SLOW)), None)
    return f"{top.key} takes {top.seconds / top.number:.1f} s" if top else "requests are turned away"


def _name_caller(incident: Incident, activity: str) -> str:
    traces = (parse_trace(entry.key) for entry in rank_traces(incident.evidence))
    return next((trace.component for trace in traces if trace.activity == activity), php_logs.CORE)


def _name_in_sentence(component: str) -> str:
    return "the site" if component == php_logs.CORE else f"the {component}"


def _advise_on_component(component: str, site: str, logs: str) -> str:
    kind, _, name = component.partition(" ")
    if kind == "plugin":
        return f"Fix it, or run: {format_console_command('wp', f'plugin deactivate {shlex.quote(name)}', site)}"
    owner = "the" if component == php_logs.CORE else "its"
    return f"Fix {owner} code. For details, run: {format_logs_command(logs, site)}"


def _describe_errors(incident: Incident, site: str) -> Advice:
    urls = " and ".join(entry.key for entry in incident.evidence.rank_urls(Subject.FAILURES)[:2])
    if not incident.name:
        return f"requests for {urls} fail or get an empty page", f"Run: {format_logs_command('php', site)}"
    component, message, place = incident.name.split(SEPARATOR)
    cause = f"a fatal error in {_name_in_sentence(component)} breaks {urls}: {message} ({place})"
    return cause, _advise_on_component(component, site, "php")


def _describe_outside_service(incident: Incident, site: str) -> Advice:
    component = _name_caller(incident, php_logs.NETWORK)
    cause = f"{_name_in_sentence(component)} waits for the outside service {incident.name}"
    step = _advise_on_component(component, site, "slow")
    return f"{cause}, so {_name_slow_pages(incident)}", f"Check that service. Otherwise, {step[0].lower()}{step[1:]}"


def _describe_code(incident: Incident, site: str) -> Advice:
    component, activity, file = parse_trace(incident.name)
    cause = f"the {component} is slow: it {activity} in {file}, so {_name_slow_pages(incident)}"
    return cause, _advise_on_component(component, site, "slow")


def _describe_query(incident: Incident, _site: str) -> Advice:
    component = _name_caller(incident, php_logs.DATABASE)
    cause = f"{_name_slow_pages(incident)} because of a slow query of {_name_in_sentence(component)}: {incident.name}"
    return cause, f"Add an index, or change the query. The full text is in {QUERY_LOG} on the node."


def _describe_disk(incident: Incident, _site: str) -> Advice:
    disk = incident.evidence.get_entry(Subject.DISKS, incident.name)
    cause = f"the disk of {incident.name} is slow: a small write takes {1000 * disk.seconds / disk.number:.0f} ms"
    command = TaskHint("evict", node=incident.name)
    return cause, f"Check that disk. If it stays slow and the node is still in the cluster, run: {command}"


def _describe_cron(incident: Incident, site: str) -> Advice:
    job = incident.evidence.find_top(Subject.CRON_JOBS)
    step = f"Make it lighter or less frequent. For its output, run: {format_logs_command('cron', site)}"
    if not job.number:
        return "a heavy cron job, or a wp or drush command, uses the CPUs", step
    return f"the cron job {job.key} is heavy: it runs for {job.seconds / job.number:.0f} s", step


def _describe_other_load(incident: Incident, _site: str) -> Advice:
    other_site = incident.name.rpartition(" ")[2]
    is_site = incident.name in (cpu_use.name_site_consumer(other_site), cpu_use.name_cron_consumer(other_site))
    command = format_console_command("traffic", site=other_site) if is_site else format_console_command("ssh", "top")
    cause, step = _CONSUMERS.get(incident.name, (f"{incident.name} uses the CPUs", f"Run: {command}"))
    return f"{cause}, so {_name_slow_pages(incident)}", step


def _describe_cookie(incident: Incident, site: str) -> Advice:
    cause = f"the cookie {incident.name} keeps {incident.requests} pages out of the page cache"
    if incident.evidence.get_entry(Subject.REASONS, f"sets the cookie {incident.name}").number:
        return cause, "The site's PHP sets it for anonymous visitors: find its name in the code, and turn that off."
    place = f" of the site {site}" if site else ""
    line = f"page_cache_cookies = {json.dumps([incident.name])}"
    return cause, f"If no page depends on it, add it to this setting{place}, and deploy: {line}"


def _describe_uncacheable(incident: Incident, _site: str) -> Advice:
    url = incident.evidence.rank_urls(Subject.URLS)[0].key
    return (
        f"the site keeps most pages, such as {url}, out of the page cache: {incident.name}",
        "Find the plugin or module that causes this (docs/caches.md).",
    )


def _format_php_share(incident: Incident, subject: Subject) -> str:
    seconds = incident.evidence.get_entry(subject, incident.name).seconds
    return f"{seconds / incident.evidence.sum_seconds(Subject.URLS):.0%} of PHP's time"


def _advise_on_blocking(incident: Incident, exception: str) -> str:
    line = f"blocked_clients = {json.dumps([incident.name])}"
    return f"Unless it is {exception}, add it to this setting, and deploy: {line}"


def _describe_agent(incident: Incident, _site: str) -> Advice:
    cause = f"the crawler {incident.name} takes {_format_php_share(incident, Subject.AGENTS)}"
    return cause, _advise_on_blocking(incident, "welcome")


def _describe_client(incident: Incident, _site: str) -> Advice:
    cause = f"the client {incident.name} takes {_format_php_share(incident, Subject.CLIENTS)}"
    return cause, _advise_on_blocking(incident, "your own proxy")


def _describe_busy_url(incident: Incident, site: str) -> Advice:
    share = _format_php_share(incident, Subject.URLS)
    cause = f"{incident.requests:,} uncached requests for {incident.name} take {share}"
    return cause, f"Make your pages request it less often. To see which do, run: {format_logs_command('web', site)}"


def _describe_traffic(incident: Incident, _site: str) -> Advice:
    cause = f"the site has more uncached requests than the node can serve, so {_name_slow_pages(incident)}"
    return cause, "See docs/traffic.md."


def _describe_url(incident: Incident, site: str) -> Advice:
    return f"{_name_slow_pages(incident)}, in no single place", f"Run: {format_logs_command('slow', site)}"


_DESCRIBERS: dict[Kind, Callable[[Incident, str], Advice]] = {
    Kind.ERRORS: _describe_errors,
    Kind.OUTSIDE_SERVICE: _describe_outside_service,
    Kind.CODE: _describe_code,
    Kind.QUERY: _describe_query,
    Kind.DISK: _describe_disk,
    Kind.CRON: _describe_cron,
    Kind.OTHER_LOAD: _describe_other_load,
    Kind.COOKIE: _describe_cookie,
    Kind.UNCACHEABLE: _describe_uncacheable,
    Kind.AGENT: _describe_agent,
    Kind.CLIENT: _describe_client,
    Kind.BUSY_URL: _describe_busy_url,
    Kind.TRAFFIC: _describe_traffic,
    Kind.URL: _describe_url,
}
