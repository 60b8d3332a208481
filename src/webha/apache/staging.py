"""A staging site's password, mail block and outbound connection block on a node."""

from ipaddress import ip_network

from webha.apache import manifest
from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, Component
from webha.machine.operations import File
from webha.secrets.credentials import get_or_create_secret
from webha.secrets.htpasswd import STAGING_PASSWORD_NAME, STAGING_USER, get_or_create_hash
from webha.settings.configured_site import ConfiguredSite
from webha_node.system.sites import add_label
from webha_node.web.account import Account
from webha_node.web.front_page import LOGIN_FILE

OUTBOUND_SCRIPT = "block-outbound"  # in the site's configuration directory
SERVICE, TIMER = "webha-staging.service", "webha-staging.timer"  # labelled with the site's name


def render_staging_files(site: ConfiguredSite) -> list[File]:
    """Return the files that only a staging site has. Raises ValueError if its password cannot be used."""
    label, folder, secret = site.name, site.account.config_dir, site.get_secret_name(STAGING_PASSWORD_NAME)
    header, script = f"# {MANAGED_HEADER} (tasks/apache.py).\n", f"{folder}/{OUTBOUND_SCRIPT}"
    quoted_password = get_or_create_secret(secret).replace("\\", "\\\\").replace('"', '\\"')
    password_hash = get_or_create_hash(secret, f"{secret}.htpasswd")
    networks = {destination: _parse_network(destination) for destination in site.staging_allow}
    rules = render.render(
        "apache/staging-outbound.sh.j2",
        table=_get_table_name(label),
        uid=site.uid,
        networks=list(filter(None, networks.values())),
        names=[name for name, network in networks.items() if not network],
    )
    sendmail = render.render("apache/staging-sendmail.sh.j2", label=label)
    service = render.render("apache/staging.service.j2", label=label, block_outbound=script)
    users = f"{header}{STAGING_USER}:{password_hash}\n"
    return [
        File(add_label(manifest.STAGING_HTPASSWD_PATH, label), users, mode="640", owner="root:www-data"),
        File(f"{folder}/{LOGIN_FILE}", f'{header}user = "{STAGING_USER}:{quoted_password}"\n', mode="600"),
        File(script, rules, mode="700"),
        File(manifest.get_site_file(manifest.SENDMAIL_PATH, site.account), sendmail, mode="755"),
        File(f"{UNIT_DIR}/{add_label(SERVICE, label)}", service),
        File(f"{UNIT_DIR}/{add_label(TIMER, label)}", render.render("apache/staging.timer.j2", label=label)),
    ]


def build_staging_part(name: str) -> Component:
    """Return what a site must lose when it stops being a staging site."""
    folder = Account(name).config_dir
    return Component(
        f"staging rules of the site {name}",
        files=(
            add_label(manifest.STAGING_HTPASSWD_PATH, name),
            f"{folder}/{LOGIN_FILE}",
            f"{folder}/{OUTBOUND_SCRIPT}",
        ),
        units=(add_label(TIMER, name),),
        companions=(add_label(SERVICE, name),),
        stop=f"nft delete table inet {_get_table_name(name)} 2>/dev/null || :",
    )


def _get_table_name(site: str) -> str:
    return f"webha_staging_{site.replace('-', '_')}"


def _parse_network(destination: str) -> str:
    """Return an address or network as nft takes it, or an empty string for a host name."""
    try:
        return str(ip_network(destination, strict=False))
    except ValueError:
        return ""
