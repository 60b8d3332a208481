"""Status checks for the site's front page, as each node fetches it through the virtual IP."""

from webha.cluster.state import PageResponse
from webha.ground.problem import SHOW_RESOURCES, STATUS_HINT, Problem, build_problem, build_unknown
from webha.status.state import ExpectedStack, NodeStatuses
from webha_node.system.hints import TaskHint, format_console_command, format_logs_command
from webha_node.system.sites import FIRST_SITE


def find_page_problems(statuses: NodeStatuses, expected: ExpectedStack) -> list[Problem]:
    """Return a problem for each failed request for the front page."""
    site, address = expected.data.cluster_name, expected.data.active_address
    if expected.data.active_interface:  # only the active node reaches the address
        statuses = {name: status for name, status in statuses.items() if status.vip.held}
    pages = [(name, "http", status.vip.page) for name, status in statuses.items()]
    if expected.data.https != "off":
        pages += [(name, "https", status.vip.secure) for name, status in statuses.items()]
    problems = []
    is_closed = any(
        found.key == ("site-closed", FIRST_SITE) for status in statuses.values() for found in status.problems or ()
    )
    for name, scheme, page in pages:
        url = f"{scheme}://{address}/"
        if page is None:
            problems.append(build_unknown(f"whether {url} answers").found_on(name))
        elif page.is_in_maintenance(site) and is_closed:
            continue
        elif page.is_in_maintenance(site):
            advice = "visitors get its maintenance page until you turn that off"
            problems.append(build_problem("site-maintenance", "the site is in maintenance mode", STATUS_HINT, advice))
        elif not page.is_served_by(site):
            problems.append(_explain_response(url, page, site).found_on(name))
    # These requests have seen only the status, and not the page to which it redirects.
    failures = [status.vip.page_failure for status in statuses.values() if status.vip.page_failure]
    if failures and not problems and not is_closed:
        command = format_logs_command("php", FIRST_SITE if expected.data.further_sites else "")
        return [build_problem("front-page", f"the site {FIRST_SITE} fails: {failures[0]}", command)]
    return problems


def _explain_response(url: str, page: PageResponse, site: str) -> Problem:
    if not page.status:
        return build_problem("front-page", f"{url} does not answer", SHOW_RESOURCES, "")
    text = f"{url} answers {page.status}"
    if page.site != site:
        advice = f"'apachectl -S' on the active node, then {TaskHint('apache')}"
        return build_problem("front-page", f"{text} with a page that is not this site's", "apachectl -S", advice)
    if page.state == "overloaded":
        return build_problem("overload", f"{text}: no PHP worker was free", format_console_command("traffic"), "")
    return build_problem("front-page", text, format_logs_command("php"), "")
