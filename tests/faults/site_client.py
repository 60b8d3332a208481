"""A visitor of a Drupal or WordPress site, who keeps cookies and can log in."""

import re
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from lab.layout import LabError
from tests.faults.cluster_folder import HostedSite
from tests.lab import nodes
from webha_node.system.sites import FIRST_SITE


@dataclass(frozen=True)
class SiteClient:
    """Sends HTTPS requests with curl to the server at ``address``. Paths have no leading slash."""

    site: HostedSite
    cookie_jar: Path
    address: str = nodes.VIP

    def request(self, path: str, *options: str) -> str:
        cookies, target = str(self.cookie_jar), ("--connect-to", f"::{self.address}")
        url = f"https://{self.site.host}/{path}"
        return nodes.lab("run", "curl", "-sk", "-m", "120", "-b", cookies, "-c", cookies, *target, *options, url)

    def time_requests(self, path: str, count: int, *options: str) -> float:
        """Return the median time of consecutive requests on one connection."""
        output = self.request(f"{path}#[1-{count}]", "-o", "/dev/null", "-w", "%{http_code} %{time_total}\n", *options)
        statuses, times = output.split()[::2], output.split()[1::2]
        if not set(statuses) <= {"200", "201"}:
            raise LabError(f"/{path} answered {', '.join(sorted(set(statuses)))}, expected 200")
        return median(map(float, times))

    def log_in(self, cluster_dir: Path) -> str:
        """Log in as the administrator, unless that has been done, and return the Cookie header's value."""
        if cookie := self._read_login_cookie():
            return cookie
        suffix = "" if self.site.name == FIRST_SITE else f"_{self.site.name}"
        password = (cluster_dir / f"secrets/drupal_admin_password{suffix}").read_text().strip()
        path, fields = "wp-login.php", ["log=admin", f"pwd={password}"]
        if self.site.app == "drupal":
            path = "user/login"
            form = re.search(r'name="form_build_id" value="([^"]+)"', self.request(path))
            if form is None:
                raise LabError("/user/login shows no form: a logged-in page needs a real Drupal or WordPress")
            fields = ["name=admin", f"pass={password}", "form_id=user_login_form", f"form_build_id={form[1]}"]
        self.request(path, *(word for field in fields for word in ("--data-urlencode", field)))
        if cookie := self._read_login_cookie():
            return cookie
        raise LabError(f"the administrator cannot log in at {self.address}")

    def _read_login_cookie(self) -> str:
        self.cookie_jar.touch()
        cookie = re.search(r"\t((?:SSESS|wordpress_logged_in_)\w*)\t(\S+)", self.cookie_jar.read_text())
        return f"{cookie[1]}={cookie[2]}" if cookie else ""
