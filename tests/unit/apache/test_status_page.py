"""Access to the status page, with a real Apache and the site's virtual hosts."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from webha.apache.manifest import STATUS_HTPASSWD_PATH
from webha_node.monitor.page import live
from webha_node.site.webroot import get_document_root
from webha_node.system.commands import wait_until

from ..prepared import SECRETS
from .real_server import WWW_DATA, Server, needs_apache, run_apache

pytestmark = needs_apache


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with run_apache() as running_server:
        yield running_server


PASSWORD = SECRETS["WEBHA_STATUS_PAGE_PASSWORD"]


def test_apache_workers_run_as_www_data_and_the_status_password_file_has_mode_640(server: Server) -> None:
    server.ask("/")
    (parent,) = (server.folder / "pid").read_text().split()
    children = Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
    # A worker that has just started runs as root for a moment.
    assert wait_until(lambda: {Path(f"/proc/{pid}").stat().st_uid for pid in children} == {WWW_DATA.pw_uid}, 20, 0.05)
    assert Path(f"{server.folder}{STATUS_HTPASSWD_PATH}").stat().st_mode & 0o777 == 0o640


def test_status_page_requires_the_correct_password(server: Server) -> None:
    assert server.ask("/webha-status/", password=PASSWORD)[:2] == (200, "the state")
    for wrong_password in ("", "x"):
        status, body, headers = server.ask("/webha-status/", password=wrong_password)
        assert status == 401
        assert headers["WWW-Authenticate"].startswith("Basic")
        assert "the state" not in body


def test_status_page_is_never_cached_and_reloads_itself_only_if_the_url_selects_a_language(server: Server) -> None:
    for query in ("", "?"):
        headers = server.ask(f"/webha-status/{query}", password=PASSWORD)[2]
        assert (headers["Refresh"], headers["Cache-Control"]) == (None, "no-store")
    for language in ("en", "es"):
        refresh = server.ask(f"/webha-status/?{language}", password=PASSWORD)[2]["Refresh"]
        assert re.fullmatch(rf"30; url=\?{language}=\d{{14}}#{language}", refresh)


def test_status_page_url_without_a_trailing_slash_redirects_without_a_password_prompt(server: Server) -> None:
    status, _, headers = server.ask("/webha-status")
    assert (status, headers["WWW-Authenticate"]) == (302, None)
    assert headers["Location"].endswith("/webha-status/")


@pytest.mark.parametrize("path", ["/webha-status", "/webha-status/", "/webha-status/?en", "/webha-status/x"])
def test_status_page_over_plain_http_is_not_served_and_prompts_for_no_password(server: Server, path: str) -> None:
    status, body, headers = server.ask(path, "http", PASSWORD)
    assert (status, headers["WWW-Authenticate"]) == (302, None)
    assert headers["Location"].startswith("https://127.0.0.1/webha-status/")
    assert "the state" not in body
    assert server.ask(path, "http", PASSWORD, X_Forwarded_Proto="https")[0] == 403


def test_urls_other_than_the_status_page_are_served_by_the_site(server: Server) -> None:
    assert server.ask("/")[:2] == (200, "the site")
    assert server.ask("/webha-statusx")[:2] == (200, "the site")


def test_status_page_is_served_while_the_site_files_are_missing_and_returns_404_until_generated(server: Server) -> None:
    index, page = (
        Path(f"{server.folder}{path}") for path in (f"{get_document_root()}/index.php", live.STATUS_PAGE_PATH)
    )
    index.rename(f"{index}.away")
    try:
        assert server.ask("/")[0] == 503
        assert server.ask("/webha-status/", password=PASSWORD)[:2] == (200, "the state")
        page.rename(f"{page}.away")
        status, body, _ = server.ask("/webha-status/", password=PASSWORD)
        assert status == 404
        assert "webha-watch" in body
    finally:
        Path(f"{index}.away").rename(index)
        Path(f"{page}.away").rename(page)
