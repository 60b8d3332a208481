"""An administrator changes a WordPress site's code with wp-admin's own buttons, in Chromium.

Run it inside the lab's network: ``python -m tests.lab.wp_admin HOST SECRETS ACTION=ARGUMENT...``. An action is a method
of :class:`Administrator`. For each, it prints the seconds until WordPress reported the result, and the page's text.
"""

import json
import os
import sys
import time
from base64 import b64encode
from pathlib import Path

from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.select import Select
from selenium.webdriver.support.wait import WebDriverWait

from lab.patience import scale_timeout
from tests.lab.browser import Browser
from tests.lab.nodes import VIP


class Administrator(Browser):
    def __init__(self, host: str, secrets: Path) -> None:
        super().__init__(f"MAP {host} {VIP}, MAP * ~NOTFOUND")
        self.host, self.clicked_at = host, time.monotonic()
        self.set_window_size(1400, 1000)
        login = b64encode(b"staging:" + (secrets / "staging_password_test").read_bytes().strip()).decode()
        self.execute_cdp_cmd("Network.enable", {})
        self.execute_cdp_cmd("Network.setExtraHTTPHeaders", {"headers": {"Authorization": f"Basic {login}"}})
        fields = {"log": "admin", "pwd": (secrets / "drupal_admin_password").read_text().strip()}
        self.submit_form("/wp-login.php", fields, "#wp-submit")

    def read_page(self, path: str) -> str:
        self.get(f"https://{self.host}{path}")
        return self.page_source

    def wait_for(self, selector: str) -> WebElement:
        wait = WebDriverWait(self, scale_timeout(120), 0.05)
        return wait.until(lambda _: self.find_element(By.CSS_SELECTOR, selector), f"{selector} did not appear")

    def click(self, selector: str) -> None:
        element, self.clicked_at = self.wait_for(selector), time.monotonic()
        self.execute_script("window.confirm = () => true; arguments[0].click()", element)

    def install_plugin(self, name: str) -> None:
        self.read_page(f"/wp-admin/plugin-install.php?tab=search&s={name}")
        self.click(f".plugin-card-{name} .install-now")
        self.wait_for(f".plugin-card-{name} :is(.updated-message, .activate-now, .notice-error)")

    def upload_plugin(self, path: str) -> None:
        self.read_page("/wp-admin/plugin-install.php?tab=upload")
        self.wait_for("#pluginzip").send_keys(path)
        self.click("#install-plugin-submit")
        self.wait_for("body.update-php, body:not(.wp-admin)")

    def replace_plugin(self, path: str) -> None:
        self.upload_plugin(path)
        self.click(".update-from-upload-overwrite")
        self.wait_for("body.update-php:not(:has(.update-from-upload-overwrite)) #wpfooter")

    def activate_plugin(self, name: str) -> None:
        self.read_page("/wp-admin/plugins.php")
        self.click(f"tr[data-plugin^='{name}'] .activate a")
        self.wait_for("#message")

    def update_plugin(self, name: str) -> None:
        self.read_page("/wp-admin/update-core.php?force-check=1")
        self.read_page("/wp-admin/plugins.php")
        self.click(f"tr[data-plugin^='{name}'] .update-link")
        self.wait_for(f"tr[data-plugin^='{name}'] :is(.updated-message, .notice-error)")

    def delete_plugin(self, name: str) -> None:
        self.read_page("/wp-admin/plugins.php")
        self.click(f"tr[data-plugin^='{name}'] a.delete")
        self.wait_for(".plugin-deleted-tr")

    def install_theme(self, name: str) -> None:
        self.read_page(f"/wp-admin/theme-install.php?search={name}")
        self.click(f".theme-install[data-slug={name}]")
        self.wait_for(f".theme[data-slug={name}] :is(.updated-message, .notice-success, .notice-error)")

    def delete_theme(self, name: str) -> None:
        self.read_page(f"/wp-admin/themes.php?theme={name}")
        self.click(".theme-overlay .delete-theme")
        self.wait_for(f".themes:not(:has(.theme[data-slug={name}]))")

    def choose_language(self, language: str) -> None:
        self.read_page("/wp-admin/options-general.php")
        Select(self.wait_for("#WPLANG")).select_by_value(language)
        self.click("#submit")
        self.wait_for("#setting-error-settings_updated")

    def update_core(self, _version: str) -> None:
        self.read_page("/wp-admin/update-core.php?force-check=1")
        self.click("#upgrade")
        self.wait_for("body.about-php, a[href^='upgrade.php?step=1'], .wp-die-message")
        if self.find_elements(By.CSS_SELECTOR, "a[href^='upgrade.php?step=1']"):
            self.click("a[href^='upgrade.php?step=1']")
            self.click(".step a:not([href^='upgrade.php'])")
            self.wait_for("#wpfooter")

    def view(self, page: str) -> None:
        self.read_page(f"/wp-admin/{page}")


def main(host: str, secrets: str, *actions: str) -> None:
    with Administrator(host, Path(secrets)) as administrator:
        for name, _, argument in (action.partition("=") for action in actions):
            try:
                getattr(administrator, name)(argument)
            finally:
                seconds = time.monotonic() - administrator.clicked_at
                text = administrator.execute_script(
                    "return (document.querySelector('#wpbody') ?? document.body).innerText"
                )
                print(json.dumps({"seconds": round(seconds, 2), "text": text}))


if __name__ == "__main__":
    os.environ["no_proxy"] = "*"
    main(*sys.argv[1:])
