"""An upload that only the site's user may read is served, as on a server where Apache and PHP are the same user."""

import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import unquote

import pytest

from .real_server import needs_apache
from .test_uploads import ODD_NAMES, Site, serve_site

pytestmark = needs_apache
PHP_USER = "daemon"


@pytest.fixture(scope="module", params=["drupal", "wordpress"])
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with serve_site(request.param, php_user=PHP_USER) as served:
        yield served


def upload(site: Site, name: str, mode: int, text: str = "content") -> tuple[str, Path]:
    url = site.upload(name, text)
    path = Path(f"{site.server.root}{unquote(url)}").resolve()
    subprocess.run(["chown", "-R", f"{PHP_USER}:", (site.server.root / site.app.uploads_url).resolve()], check=True)
    path.chmod(mode)
    return url, path


def download(site: Site, url: str) -> tuple[int, str]:
    """Request the URL as a browser does, which follows a redirect."""
    status, body, headers = site.server.ask(url)
    if status == 307:
        assert (headers["Location"], headers["Cache-Control"]) == (url, "no-store")
        status, body, _ = site.server.ask(url)
    return status, body


@pytest.mark.parametrize("mode", [0o600, 0o640, 0o400])
def test_file_with_a_private_mode_is_served(site: Site, mode: int) -> None:
    for name in ("plain.jpg", *ODD_NAMES):
        url, _ = upload(site, f"{mode:o}/{name}", mode)
        assert download(site, f"{url}?v=1%3F") == (200, "content"), name
        assert site.server.ask(url)[:2] == (200, "content")


def test_file_below_folders_with_private_modes_is_served(site: Site) -> None:
    url, path = upload(site, "closed/2027/01/a.jpg", 0o600)
    for folder in path.parents[:3]:
        folder.chmod(0o700)
    site.marker.unlink()
    try:
        assert download(site, url) == (200, "content")
    finally:
        site.marker.touch()


def test_simultaneous_first_requests_all_succeed(site: Site) -> None:
    url, _ = upload(site, "popular.jpg", 0o600)
    with ThreadPoolExecutor(16) as pool:
        assert set(pool.map(lambda _: download(site, url), range(16))) == {(200, "content")}


@pytest.mark.parametrize(
    ("rules", "status"), [("Options -Indexes", 200), ("deny from all", 403), ("RewriteRule ^ - [F]", 403)]
)
def test_rules_in_an_unreadable_htaccess_apply(site: Site, rules: str, status: int) -> None:
    folder = f"rules-{len(rules)}"
    upload(site, f"{folder}/.htaccess", 0o600, rules)
    url, _ = upload(site, f"{folder}/below/paid.zip", 0o600)
    answer = download(site, url)
    assert (answer[0], answer[1] == "content") == (status, status == 200)


def test_denied_and_withdrawn_files_stay_closed(site: Site) -> None:
    upload(site, "paid/.htaccess", 0o644, "deny from all")
    for name, mode in {"paid/a.zip": 0o600, "paid/b.zip": 0o644, "shell.php": 0o600, "withdrawn.pdf": 0}.items():
        status, body = download(site, upload(site, name, mode)[0])
        assert (status, "content" in body) == (403, False), name
    assert site.server.ask("/webha-denied-upload")[0] == 403


def test_application_answers_for_a_missing_file_at_any_depth(site: Site) -> None:
    for depth in (0, 3, 1500):
        assert site.server.ask(f"{site.url}/{'a/' * depth}missing.jpg")[:2] == (200, "the site")
