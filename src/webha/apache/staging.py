"""A staging site's password on a node."""

from dataclasses import replace

from webha.apache import manifest
from webha.apache.quiet import OutboundBlock
from webha.ground.manifest import MANAGED_HEADER, Component
from webha.machine.operations import File
from webha.secrets.credentials import get_or_create_secret
from webha.secrets.htpasswd import STAGING_PASSWORD_NAME, STAGING_USER, get_or_create_hash
from webha.settings.configured_site import ConfiguredSite
from webha_node.system.sites import add_label
from webha_node.web.account import Account
from webha_node.web.front_page import LOGIN_FILE


def render_staging_files(site: ConfiguredSite) -> list[File]:
    """Return the files with a staging site's password. Raises ValueError if it cannot be used."""
    label, folder, secret = site.name, site.account.config_dir, site.get_secret_name(STAGING_PASSWORD_NAME)
    header = f"# {MANAGED_HEADER} (tasks/apache.py).\n"
    quoted_password = get_or_create_secret(secret).replace("\\", "\\\\").replace('"', '\\"')
    password_hash = get_or_create_hash(secret, f"{secret}.htpasswd")
    users = f"{header}{STAGING_USER}:{password_hash}\n"
    return [
        File(add_label(manifest.STAGING_HTPASSWD_PATH, label), users, mode="640", owner="root:www-data"),
        File(f"{folder}/{LOGIN_FILE}", f'{header}user = "{STAGING_USER}:{quoted_password}"\n', mode="600"),
    ]


def build_staging_part(name: str) -> Component:
    """Return what a site must lose when it stops being a staging site."""
    account = Account(name)
    block = OutboundBlock(account, is_staging=True).part
    passwords = (add_label(manifest.STAGING_HTPASSWD_PATH, name), f"{account.config_dir}/{LOGIN_FILE}")
    return replace(block, files=(*passwords, *block.files))
