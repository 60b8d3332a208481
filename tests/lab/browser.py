"""Two editors and an anonymous visitor use the deployed site, each in their own Chromium.

Run it inside the lab's network: ``script/lab run python -m tests.lab.browser drupal|wordpress``.
"""

import itertools
import os
import secrets
import shutil
import sys
import time
from contextlib import ExitStack

import pytest
from selenium.webdriver import Chrome, ChromeOptions, ChromeService
from selenium.webdriver.common.by import By
from selenium.webdriver.support.expected_conditions import staleness_of
from selenium.webdriver.support.wait import WebDriverWait

from lab.patience import scale_timeout
from tests.lab.nodes import ROOT, VIP

CACHE_SECONDS = 1
needs_chromium = pytest.mark.skipif(not shutil.which("chromedriver"), reason="needs Debian's package chromium-driver")
_READ_CACHE_HEADER = "return fetch('/', {cache: 'no-store'}).then(response => response.headers.get('X-Cache'))"
_POST_TO_WORDPRESS = """const [path, body] = arguments;
return fetch('/wp-admin/admin-ajax.php?action=rest-nonce').then(response => response.text())
  .then(nonce => fetch('/wp-json/wp/v2/' + path, {method: 'POST', headers: {'X-WP-Nonce': nonce}, body: new URLSearchParams(body)}))
  .then(response => response.status)"""  # noqa: E501


class Browser(Chrome):
    """A headless Chromium that by default can reach only the virtual IP."""

    def __init__(self, resolver_rules: str = f"MAP * ~NOTFOUND, EXCLUDE {VIP}") -> None:
        options = ChromeOptions()
        options.accept_insecure_certs = True
        for argument in (
            "headless",
            "no-sandbox",
            "no-proxy-server",
            f"host-resolver-rules={resolver_rules}",
        ):
            options.add_argument(f"--{argument}")
        super().__init__(options, ChromeService(shutil.which("chromedriver")))

    def read_page(self, path: str) -> str:
        self.get(f"https://{VIP}{path}")
        return self.page_source

    def submit_form(self, path: str, fields: dict[str, str], *clicks: str) -> None:
        """Fill in fields by name, then click elements by CSS selector. The last click submits the form."""
        self.read_page(path)
        for name, value in fields.items():
            self.execute_script("arguments[0].value = arguments[1]", self.find_element(By.NAME, name), value)
        elements = [self.find_element(By.CSS_SELECTOR, selector) for selector in clicks]
        for element in elements:
            self.execute_script("arguments[0].click()", element)
        WebDriverWait(self, scale_timeout(30)).until(staleness_of(elements[-1]))


class Drupal(Browser):
    PATHS = ("/", "/node", "/user", "/no-such-page")

    def log_in(self, name: str, password: str) -> None:
        self.submit_form("/user/login", {"name": name, "pass": password}, "#user-login-form [type=submit]")

    def create_user(self, name: str, password: str) -> None:
        fields = {"name": name, "pass[pass1]": password, "pass[pass2]": password}
        self.submit_form("/admin/people/create", fields, "#edit-roles-content-editor", "#edit-submit")

    def publish_post(self, title: str) -> None:
        self.submit_form("/node/add/article", {"title[0][value]": title}, "#edit-submit")


class WordPress(Browser):
    PATHS = ("/", "/?p=1", "/wp-admin/profile.php", "/no-such-page")

    def log_in(self, name: str, password: str) -> None:
        self.submit_form("/wp-login.php", {"log": name, "pwd": password}, "#wp-submit")

    def create_user(self, name: str, password: str) -> None:
        user = {"username": name, "password": password, "email": f"{name}@example.org", "roles": "editor"}
        assert self.execute_script(_POST_TO_WORDPRESS, "users", user) == 201

    def publish_post(self, title: str) -> None:
        assert self.execute_script(_POST_TO_WORDPRESS, "posts", {"title": title, "status": "publish"}) == 201


def check_site(application: type[Drupal | WordPress]) -> None:
    names, password = [f"editor{secrets.token_hex(4)}" for _ in range(2)], secrets.token_hex(16)
    with ExitStack() as stack:
        admin, anonymous, *editors = (stack.enter_context(application()) for _ in range(4))
        admin.log_in("admin", (ROOT / "secrets/drupal_admin_password").read_text().strip())
        for name, editor in zip(names, editors, strict=True):
            admin.create_user(name, password)
            editor.read_page("/")  # the browser's own cache now has the anonymous page
            editor.log_in(name, password)

        visitors = [(anonymous, []), *((editor, [name]) for name, editor in zip(names, editors, strict=True))]
        for path, order in itertools.product(application.PATHS, (visitors, visitors[::-1])):
            for browser, expected in order:
                page = browser.read_page(path)
                seen = [name for name in names if name in page]
                assert seen == expected, f"{path} shows {seen} instead of {expected}"

        anonymous.delete_all_cookies()  # WordPress's login page has set one
        anonymous.read_page("/")
        deadline = time.monotonic() + 60
        while not str(anonymous.execute_script(_READ_CACHE_HEADER)).startswith("HIT"):
            assert time.monotonic() < deadline, "the front page is not cached"
            time.sleep(0.5)
        title = f"News {secrets.token_hex(4)}"
        admin.publish_post(title)
        time.sleep(CACHE_SECONDS)
        assert title in anonymous.read_page("/"), "the new post is not public after a second"


if __name__ == "__main__":
    os.environ["no_proxy"] = "*"
    check_site({"drupal": Drupal, "wordpress": WordPress}[sys.argv[1]])
