"""The locations of the secrets on a node, and the parsers that read them back under their names in secrets/."""

import json
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from posixpath import dirname
from typing import NamedTuple
from urllib.parse import unquote

from webha.apache import manifest as apache
from webha.backup import access
from webha.backup.manifest import CERTIFICATE_PATH, ENVIRONMENT_PATH, SSH_KEY_PATH
from webha.backup.target import is_rest_target, is_s3_target, parse_sftp_target
from webha.fencing import devices
from webha.fencing.manifest import PASSWORD_DIR
from webha.galera import facts as galera
from webha.gluster import facts as gluster
from webha.ground.manifest import MANAGED_HEADER
from webha.secrets import htpasswd, keys, mail, status_page
from webha.settings.schema import Settings
from webha.site.state import CLUSTER_SETTINGS_FILE
from webha_node.backup.repository import REST_URL_VARIABLE
from webha_node.monitor.alerts.channels import CHANNELS_FILE
from webha_node.site.apps import DRUPAL, App
from webha_node.site.tools import DATABASE_PASSWORD_PATH
from webha_node.system.sites import add_label
from webha_node.web.front_page import LOGIN_FILE

_PHP_STRING = r"'((?:[^'\\]|\\.)*)'"
_PASSWORD_PATTERN = rf"'(?:DB_PASSWORD|password)' => {_PHP_STRING}"
_SALT_PATTERN = rf"""(?:\['hash_salt'\] = (?:\(.*\) \?: )?|_KEY", |'salt' => ){_PHP_STRING}"""


class Location(NamedTuple):
    """The files that hold the secret ``name``, and a function that finds it in their joined text."""

    name: str
    paths: tuple[str, ...]
    parse: Callable[[str], str]


def list_paths(settings: Settings, node: str) -> list[str]:
    return sorted({path for location in _list_locations(settings, node) for path in location.paths})


def parse_secrets(settings: Settings, node: str, texts: Mapping[str, str]) -> dict[str, str]:
    """Return those secrets in a node's files that these settings need."""
    secrets: dict[str, str] = {}
    for name, paths, parse in _list_locations(settings, node):
        if all(MANAGED_HEADER in texts.get(path, "") for path in paths):
            with suppress(ValueError):  # a deploy replaces a damaged file
                secrets.setdefault(name, parse("".join(texts[path] for path in paths)))
    return secrets


def list_settings_files(app: App) -> list[str]:
    """Return the files in a site's folder in which a deploy may have put the database password and the salt."""
    return [app.settings, f"{dirname(app.settings)}/{CLUSTER_SETTINGS_FILE}"] if app is DRUPAL else [app.settings]


def parse_salt(text: str) -> str:
    """Return the salt in a managed settings file. Raises ValueError."""
    return _parse_quoted(_SALT_PATTERN, text)


def _list_locations(settings: Settings, node: str) -> Iterator[Location]:
    """Yield the locations. Of several for one secret, the first that exists counts."""
    for site_settings in settings.by_site.values():
        yield from _list_site_locations(site_settings)
    if settings.repository:
        yield from _list_backup_locations(settings.repository)
    if settings.site_mail_user:
        for path in (apache.get_site_file(apache.MAIL_PASSWORD_PATH, settings.site.account), apache.MAIL_PASSWORD_PATH):
            yield Location(mail.PASSWORD_NAME, (path,), _parse_second_line)
    if user := settings.alert_mail_user:
        yield Location(mail.ALERT_PASSWORD_NAME, (str(CHANNELS_FILE),), partial(_parse_alert_password, user))
    if settings.status_page:
        yield Location(status_page.HASH_FILE, (apache.STATUS_HTPASSWD_PATH,), _parse_hash)
    for name in settings.fencing:
        path = f"{PASSWORD_DIR}/{name}"
        yield Location(f"{devices.PASSWORD_NAME}_{name}", (path,), partial(_parse_variable, "password"))
    if settings.https != "off":
        name = keys.OWN_SITE_FILE if settings.https == "files" else keys.SITE_FILE
        yield Location(name, (apache.SITE_CERTIFICATE_PATH,), _parse_pem)
        yield Location(keys.SITE_FILE, (apache.STAGING_CERTIFICATE_PATH,), _parse_pem)
    if settings.galera_tls or settings.gluster_tls:
        yield Location(keys.get_node_file(node), (galera.TLS_KEY_PAIR_PATH,), _parse_pem)
        yield Location(keys.get_node_file(node), (gluster.TLS_KEY_PATH, gluster.TLS_CERTIFICATE_PATH), _parse_pem)
        yield Location(keys.CA_CERTIFICATE_FILE, (galera.TLS_CA_PATH, gluster.TLS_CA_PATH), _parse_pem)
        yield Location(keys.CA_CERTIFICATE_FILE, (galera.TLS_CA_PATH,), _parse_pem)
        yield Location(keys.CA_CERTIFICATE_FILE, (gluster.TLS_CA_PATH,), _parse_pem)


def _list_site_locations(settings: Settings) -> Iterator[Location]:
    site = settings.site
    password_name = site.get_secret_name("drupal_db_password")
    yield Location(password_name, (site.get_path(str(DATABASE_PASSWORD_PATH)),), _parse_second_line)
    for file in list_settings_files(site.app):
        path = f"{settings.site_brick}/{file}"  # unlike the mount, the brick answers without quorum
        yield Location(password_name, (path,), partial(_parse_quoted, _PASSWORD_PATTERN))
        yield Location(site.get_secret_name("drupal_hash_salt"), (path,), parse_salt)
    if site.staging_of:
        name = site.get_secret_name(htpasswd.STAGING_PASSWORD_NAME)
        parse_login = partial(_parse_quoted, rf'user = "{htpasswd.STAGING_USER}:(.*)"')
        yield Location(name, (f"{site.account.config_dir}/{LOGIN_FILE}",), parse_login)
        yield Location(f"{name}.htpasswd", (add_label(apache.STAGING_HTPASSWD_PATH, site.name),), _parse_hash)


def _list_backup_locations(target: str) -> Iterator[Location]:
    names = {"RESTIC_PASSWORD": "backup_password", **(access.S3_SECRET_NAMES if is_s3_target(target) else {})}
    for variable, name in names.items():
        yield Location(name, (ENVIRONMENT_PATH,), partial(_parse_variable, variable))
    if parse_sftp_target(target):
        yield Location(access.SSH_KEY_SECRET_NAME, (SSH_KEY_PATH,), _parse_pem)
    if is_rest_target(target):
        yield Location(access.REST_PASSWORD_NAME, (ENVIRONMENT_PATH,), _parse_rest_password)
    if certificate_name := access.get_certificate_name(target):
        yield Location(certificate_name, (ENVIRONMENT_PATH, CERTIFICATE_PATH), _parse_target_certificate)


def _search(pattern: str, text: str) -> str:
    match = re.search(pattern, text, re.MULTILINE)
    if match is None:
        raise ValueError("the file does not hold the secret")
    return match[1]


def _parse_quoted(pattern: str, text: str) -> str:
    return re.sub(r"\\(.)", r"\1", _search(pattern, text))


def _parse_variable(name: str, text: str) -> str:
    return "".join(shlex.split(_search(rf"^{name}=(.+)", text)))


def _parse_rest_password(text: str) -> str:
    return unquote(_search(r":([^:]+)@", _parse_variable(REST_URL_VARIABLE, text)))


def _parse_alert_password(user: str, text: str) -> str:
    channels = json.loads(text)
    if channels.get("user") != user or "password" not in channels:
        raise ValueError("the alerts use another account")
    return str(channels["password"])


def _parse_target_certificate(text: str) -> str:
    """Return the text after the certificate file's header, if the environment file before it uses that file."""
    return _search(r"(?s)^SSL_CERT_FILE=.*?^#[^\n]*\n(.*\S)", text)


def _parse_second_line(text: str) -> str:
    return _search(r"\n(.+)", text)


def _parse_hash(text: str) -> str:
    return _search(r"^\w+:(\$2\S+)", text)


def _parse_pem(text: str) -> str:
    blocks = keys.list_pem_blocks(text)
    if not blocks:
        raise ValueError("the file is not PEM")
    return "".join(blocks).strip()
