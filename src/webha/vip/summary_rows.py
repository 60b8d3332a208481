"""The rows of a deploy's final summary that say where the site is."""

from webha.secrets import credentials, keys, status_page
from webha.secrets.htpasswd import STAGING_PASSWORD_NAME, STAGING_USER
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint

_ROW_BREAK = f"\n{'':12}"


def build_site_rows(settings: Settings) -> dict[str, str]:
    """Return the rows for the page, the login and the status page, as far as they exist."""
    host = settings.vip or settings.server_name
    secure_url = f"https://{settings.server_name if settings.has_trusted_certificate else host}"
    base_url = f"http://{host}" if settings.https == "off" else secure_url
    rows = {"page": f"http://{host}/{_describe_other_urls(settings, secure_url)}"}
    if (path := settings.site.app.login) and settings.site.install:
        password = _describe_password("drupal_admin_password")
        rows["log_in"] = f"as {settings.site.admin} at {base_url}/{path}, {password}"
    elif path:
        rows["log_in"] = f"at {base_url}/{path} {_describe_imported_login(settings.site)}"
    for site in settings.sites[1:]:
        url = site.url if settings.https == "off" else site.url.replace("http://", "https://")  # it asks for a password
        rows["page"] += f"{_ROW_BREAK}{site.name}: {url}{_describe_login(site)}"
    if settings.status_page:
        password = _describe_password(status_page.PASSWORD_NAME)
        rows["status"] = f"as {status_page.USER} at {base_url}/webha-status/, {password}"
    return rows


def _describe_password(name: str) -> str:
    """A folder that was rebuilt from the nodes lacks the passwords of which they only have a hash."""
    is_known = credentials.get_secret_from_env(name) or (credentials.SECRETS_DIR / name).exists()
    return credentials.describe_password_location(name) if is_known else "with its existing password"


def _describe_login(site: ConfiguredSite) -> str:
    if not (site.staging_of or site.app.login):
        return ""
    if not (site.staging_of or site.install):
        return f" {_describe_imported_login(site)}"
    user, secret = (STAGING_USER, STAGING_PASSWORD_NAME) if site.staging_of else (site.admin, "drupal_admin_password")
    return f" as {user}, {_describe_password(site.get_secret_name(secret))}"


def _describe_imported_login(site: ConfiguredSite) -> str:
    command = TaskHint("import_site", site=site.label)
    return f"with the site's own accounts (if it is still empty, run {command})"


def _describe_other_urls(settings: Settings, secure_url: str) -> str:
    text = {
        "off": "",
        "self-signed": f" and {secure_url}/ (browsers warn; CA: {keys.SECRETS_DIR / keys.CA_CERTIFICATE_FILE})",
        "acme": f", {secure_url}/ (self-signed until DNS points here; {TaskHint('status')} shows the certificate)",
        "files": f", {secure_url}/",
    }[settings.https]
    if settings.vip6:
        text += f", http://[{settings.vip6}]/"
    if settings.openstack_cloud and settings.floating_ip:
        text += f", from outside http://{settings.floating_ip}/"
    if settings.vip is None:
        text += f"{_ROW_BREAK}through your load balancer, whose health check is http://NODE:{settings.active_port}/"
    return text
