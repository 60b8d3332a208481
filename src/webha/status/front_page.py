"""Status checks for the site's front page, as each node fetches it through the virtual IP."""

from collections.abc import Mapping

from webha.cluster.state import PageResponse
from webha.status.state import ExpectedStack, NodeStatus
from webha_node.system.hints import TaskHint

_MAINTENANCE_MESSAGE = "the site is in maintenance mode: visitors get its maintenance page until you turn that off"


def find_page_problems(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> list[str]:
    """Return a message for each failed request for the front page.

    Maintenance mode is reported only once.
    """
    site, address = expected.data.cluster_name, expected.data.active_address
    if expected.data.active_interface:  # only the active node reaches the address
        statuses = {name: status for name, status in statuses.items() if status.vip.held}
    pages = [(name, "http", status.vip.page) for name, status in statuses.items()]
    if expected.data.https != "off":
        pages += [(name, "https", status.vip.secure) for name, status in statuses.items()]
    problems = [
        _MAINTENANCE_MESSAGE
        if page is not None and page.is_in_maintenance(site)
        else (
            f"{name}: {'unknown, whether ' if page is None else ''}{scheme}://{address}/ "
            f"{_describe_response(page, site)}"
        )
        for name, scheme, page in pages
        if page is None or not page.is_served_by(site)
    ]
    return list(dict.fromkeys(problems))


def _describe_response(page: PageResponse | None, site: str) -> str:
    if page is None:
        return "answers"
    if page.status and page.site != site:
        return (
            f"answers {page.status} with a page that is not this site's: 'apachectl -S' on its holder, then "
            f"{TaskHint('apache')}"
        )
    if page.state == "overloaded":
        return f"answers {page.status}: no PHP worker was free"
    return f"answers {page.status}" if page.status else "does not answer"
