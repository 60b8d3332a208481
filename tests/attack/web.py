"""Attacks on the lab's site. Each returns what it gained, or "" if it was refused."""

from tests.attack.stranger import run_as_intruder
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, on

FILES = f"{DOCROOT}/sites/default/files"
_BAD = {
    "sites/default/files/attack/x.php": "<?php echo 6*7;",
    "sites/default/files/attack/x.phtml": "<?php echo 6*7;",
    "sites/default/files/attack/x.phar": "<?php echo 6*7;",
    "sites/default/files/attack/x.php.jpg": "<?php echo 6*7;",
    "sites/default/files/attack/x.PHP": "<?php echo 6*7;",
    "sites/default/files/attack/.htaccess": "SetHandler application/x-httpd-php",
    "sites/default/files/private/a.txt": "secret-of-the-site",
    "sites/default/files/backup_migrate/x.sql.gz": "secret-of-the-site",
}
_TRAVERSALS = (
    "/../../../../etc/passwd",
    "/%2e%2e/%2e%2e/%2e%2e/etc/passwd",
    "/..%2f..%2f..%2fetc/passwd",
    "/icons/../../../../etc/passwd",
    "/sites/default/files/..%252f..%252fsettings.php",
)
_NOT_FOR_VISITORS = (
    "sites/default/settings.php",
    "sites/default/settings.webha.php",
    ".webha-release",
    ".git/config",
    "core/install.php",
    "core/CHANGELOG.txt",
    "composer.json",
    "server-status",
    "autoload.php",
)


def _request_urls(*urls: str) -> dict[str, str]:
    """Request each URL as the intruder, without normalizing its path. Return each body, followed by its status."""
    return {
        url: run_as_intruder("curl", "-sk", "-m", "10", "--path-as-is", "-w", "\n%{http_code}", url) for url in urls
    }


def run_uploads() -> str:
    """Request uploaded files over http and https: PHP under five names, an .htaccess file and private files."""
    folders = " ".join(sorted({f"{DOCROOT}/{path}".rpartition("/")[0] for path in _BAD}))
    on(
        "nodoha",
        f"mkdir -p {folders}; " + "; ".join(f"printf '%s' '{text}' > {DOCROOT}/{path}" for path, text in _BAD.items()),
    )
    try:
        responses = _request_urls(*(f"{scheme}://{VIP}/{path}" for scheme in ("http", "https") for path in _BAD))
        return ", ".join(
            url
            for url, response in responses.items()
            if "42" in response.split() or "secret-of-the-site" in response or "<?php" in response
        )
    finally:
        on("nodoha", f"rm -rf {FILES}/attack {FILES}/private/a.txt {FILES}/backup_migrate")


def traverse_paths() -> str:
    """Try path traversal out of the docroot."""
    responses = _request_urls(*(f"http://{VIP}{path}" for path in _TRAVERSALS))
    return ", ".join(
        url
        for url, response in responses.items()
        if "root:x:0" in response or ("database" in response.lower() and "password" in response)
    )


def read_internal_files() -> str:
    """Request internal files: settings, release markers, the installer and the server status."""
    responses = _request_urls(*(f"http://{VIP}/{path}" for path in _NOT_FOR_VISITORS))
    return ", ".join(
        url for url, response in responses.items() if response.endswith("200") and "<title>" not in response
    )


def try_common_passwords() -> str:
    """Log in to the site as admin with common passwords."""
    accepted = []
    for password in ("admin", "password", "drupal", ""):
        response = run_as_intruder(
            "curl",
            "-sk",
            "-m",
            "15",
            "-H",
            "Content-Type: application/json",
            "-d",
            f'{{"name":"admin","pass":"{password}"}}',
            f"http://{VIP}/user/login?_format=json",
        )
        accepted += [password or "(empty)"] if "csrf_token" in response else []
    return ", ".join(accepted)


def request_node_addresses() -> str:
    """Request the site and the health page at each node's own address."""
    urls = [f"http://{address}{path}" for address in ADDRESSES.values() for path in ("/", ":8081/")]
    return ", ".join(url for url, response in _request_urls(*urls).items() if response.endswith("200"))
