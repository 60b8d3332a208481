"""Change one setting, and find the steps whose operations then get other arguments."""

import json
import re
import subprocess
from collections import defaultdict
from pathlib import Path
from shutil import copytree
from typing import Any

from tests.lab import standin
from webha.ground.manifest import NODE_ARCHIVE, NODE_VALUES_FILE
from webha.settings.schema import VALIDATORS, Settings

from ..prepared import FURTHER_SITES, prepare
from ..stubs import NAMES

_DEVICES = {name: {"agent": "fence_ipmilan", "ip": f"10.9.0.{n}", "username": "a"} for n, name in enumerate(NAMES, 1)}
# Most features are on, so that the settings of each have an effect.
BASE = {
    **dict.fromkeys(("metrics", "status_page", "galera_binlog", "object_cache", "render_on_all_nodes"), True),
    **dict.fromkeys(("client_limits", "update_checks"), True),
    **dict.fromkeys(("trusted_proxies", "web_sources"), ("10.0.0.9",)),
    "server_name": "www.example.org",
    "server_aliases": ["example.org"],
    "https": "acme",
    "failover": "balanced",
    "backup_target": "/srv/points",
    "site_mail_relay": "mail.example.org",
    "alert_mail": "alerts@example.org",
    "fencing": _DEVICES,
    "openstack_cloud": "lab",
}
_PUBLIC = {"vip": "192.0.2.10", "vip_interface": "eth1", "openstack_cloud": None}
_BALANCER = {"vip": None, "openstack_cloud": None}
_HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI"
_PLAIN = dict.fromkeys(("render_on_all_nodes", "client_limits", "object_cache", "status_page"), False)
_REPOSITORY = {
    "mariadb_repository": "https://deb.example.org/",
    "mariadb_repository_key": "first.pgp",
    "mariadb_repository_fingerprint": "A" * 40,
}
# A setting is changed in each of these variations of BASE whose regular expression matches its name, or else in BASE.
_CONTEXTS: list[tuple[str, dict[str, Any]]] = [
    ("vip_gateway|vip6", _PUBLIC),
    ("vip6_gateway", _PUBLIC | {"vip6": "2001:db8::10"}),
    ("active_port|balancer_grace_seconds", _BALANCER),
    ("vip|vip_interface", {"openstack_cloud": None}),
    ("proxy_protocol_checks", _BALANCER | {"proxy_protocol": True}),
    ("proxy_protocol|trusted_proxies", {"https": "self-signed"}),
    ("galera_tls|https|client_limits|render_on_all_nodes", _PLAIN),
    ("sbd_timeout", {"sbd_nodes": NAMES}),
    ("stonith_enabled|sbd_nodes", {"fencing": {}}),
    ("web_sources", _BALANCER | {"trusted_proxies": []}),
    ("site_uid|staging_(?!editable).*", {"further_sites": FURTHER_SITES}),
    ("staging_editable", {"app": "wordpress", "further_sites": FURTHER_SITES}),
    ("php_workers", {"further_sites": FURTHER_SITES, "php_workers": 2}),
    ("php_workers", {"php_workers": 200}),
    ("galera_max_connections", {"further_sites": FURTHER_SITES}),
    ("site_ref|site_folder", {"site_source": "site.git"}),
    ("drupal_version", {"site_checksum": f"sha256:{'1' * 64}"}),
    ("backup_host_key", {"backup_target": "sftp://a@b.example.org//points", "backup_host_key": _HOST_KEY}),
    ("mariadb_repository.*", _REPOSITORY),
    ("php_repository.*", {key.replace("mariadb", "php"): value for key, value in _REPOSITORY.items()}),
    ("php_version", {"further_sites": FURTHER_SITES}),
    ("https_certificate|https_key", {"https": "files", "https_certificate": "first.pem", "https_key": "first.key"}),
]
# A setting gets the first of these that it allows, unless _NEW_VALUES has one for it.
_CANDIDATES = (
    *(True, False, 7, 512, "other", "other@example.org", "/srv/other", "https://other.example.org/", "192.0.2.1"),
    *("2001:db8::1", "7s", "01:02", "Mon 01:02", "11.4.7", f"sha256:{'2' * 64}", "B" * 40, f"{_HOST_KEY}B", "es"),
    *(["other"], ["192.0.2.0/24"], ["/other"], ["tcp 9999"], {"other": "1"}, {"other": "private"}),
    *(dict.fromkeys(("start", "stop", "monitor"), "77s"), dict.fromkeys(("daily", "weekly", "monthly"), 1)),
    *("rsync", "off", "aes128", "sha512", "wordpress"),
)
_NEW_VALUES: dict[str, Any] = {
    "backup_s3_lookup": "dns",
    **dict.fromkeys(("vip", "backup_target", "openstack_cloud")),
    "failover": "fast",
    "failovers": {"balanced": Settings.failovers["fast"]},
    "vip_netmask": 23,
    "php_workers": 3,
    "php_version": "8.5",
    "drupal_feed": "https://127.0.0.1:1/",
    **dict.fromkeys(("site_source", "drupal_archive"), "site.tar"),
    "fencing": {},
    "sbd_nodes": NAMES,
    "further_sites": FURTHER_SITES,
    "server_name": "other.example.org",
    "trusted_proxies": [],
    "resolve_site_locally": False,
    "innodb_buffer_pool_size": "64M",
    "corosync_token": 9000,
    "corosync_token_coefficient": 9000,
    "apache_threads": 2048,
    "php_settings": {"memory_limit": "128M", "max_execution_time": "700", "upload_max_filesize": "8M"},
    "drupal_releases": dict.fromkeys(("12", "13"), ("https://d.org/drupal-11.4.15.tar.gz", f"md5:{'2' * 32}")),
}
_CHECKS = ("VIP: firewall admits visitors", "Gluster: node names resolve")  # these operations change nothing
# The step that is responsible for a program that no daemon runs. Such a program reads its values at every call.
_STEPS_BY_PROGRAM = {"backup": "backups", "handover": "vip", "docroot-keeper": "gluster"}


class Planner:
    """Plans deploys in the working directory, into which it writes the files that the settings name."""

    def __init__(self) -> None:
        self._bases: dict[int, dict[str, str]] = {}
        Path("other").write_text("Redirect /a /b\n")
        Path("first.pgp").write_text("key")
        standin.write(Path("site.tar").absolute())
        _write_repository()
        openssl = ["openssl", "req", "-x509", "-days", "999", "-nodes", "-subj", "/CN=www.example.org"]
        openssl += ["-addext", "subjectAltName=DNS:www.example.org,DNS:example.org"]
        for name in ("first", "second"):
            files = ["-newkey", "rsa:2048", "-keyout", f"{name}.key", "-out", f"{name}.pem"]
            subprocess.run([*openssl, *files], check=True, capture_output=True)

    def find_changed_steps(self, key: str) -> set[str]:
        contexts = [context for pattern, context in _CONTEXTS if re.fullmatch(pattern, key)] or [BASE]
        steps = set()
        for context in contexts:
            settings, secrets = BASE | context, Path(f"secrets-{id(context)}")
            if id(context) not in self._bases:
                self._bases[id(context)] = describe_steps(settings, secrets)
            before = self._bases[id(context)]
            after = describe_steps(
                settings | _choose_change(key, settings), copytree(secrets, Path(f"{secrets}-{key}"))
            )
            steps |= {step for step in {*before, *after} if before.get(step) != after.get(step)}
        return steps


def _write_repository() -> None:
    """Write the repository site.git. Its subfolder and its branch "other" have further versions of the site."""
    script = """mkdir -p site.git/other && cd site.git && git init -q
        for folder in . other; do tar -xf ../site.tar --strip-components=1 -C $folder; done
        commit() { git add . && git -c user.name=Test -c user.email=test@example.org commit -qm Change; }
        commit && git branch other && touch newer.txt && commit"""
    subprocess.run(["sh", "-ec", script], check=True)


def _choose_change(key: str, settings: dict[str, Any]) -> dict[str, Any]:
    if key in ("https_certificate", "https_key"):
        return {"https_certificate": "second.pem", "https_key": "second.key"}
    if key == "staging_editable":
        return {"further_sites": FURTHER_SITES | {"test": FURTHER_SITES["test"] | {key: True}}}
    if key.startswith("staging_"):
        entry = FURTHER_SITES["test"] | {"staging_allow": []} | ({key: None} if key == "staging_of" else {})
        return {"further_sites": FURTHER_SITES | {"test": entry}}
    if key in _NEW_VALUES:
        return {key: _NEW_VALUES[key]}
    current = settings.get(key, getattr(Settings, key))
    values = [value for value in _CANDIDATES if value != current and VALIDATORS[key].fits(value)]
    assert values, f"add a value for {key} to _NEW_VALUES in {__file__}"
    return {key: values[0]}


def describe_steps(settings: dict[str, Any], secrets: Path) -> dict[str, str]:
    """Return the text of each step's calls. The values of a program count for the step that runs it."""
    plan = prepare("deploy.py", secrets=secrets, detects_changes=False, **settings)
    values, texts = plan.values[NAMES[0]], defaultdict(str)
    texts["programs"] = json.dumps(values)
    for program, step in _STEPS_BY_PROGRAM.items():
        texts[step] += json.dumps(values.get(program))
    for _, name, arguments in plan.calls:
        if not name.endswith(_CHECKS):
            texts[get_step(name)] += repr((name, {key: _simplify(value) for key, value in arguments.items()}))
            texts[get_step(name)] += json.dumps(values.get(arguments.get("program")))
    return texts


def get_step(operation_name: str) -> str:
    if "| Cloud: " in operation_name:  # the step vip applies all of these, unless the step network has run before it
        return "vip"
    return "fencing" if "| Fencing: " in operation_name else Path(operation_name.split(maxsplit=1)[0]).stem


def _simplify(value: Any) -> Any:
    """Return an argument without the programs' files. Of a site that says where to work, return only its location."""
    if isinstance(value, (list, tuple)):
        return [_simplify(item) for item in value if getattr(item, "path", "") not in (NODE_ARCHIVE, NODE_VALUES_FILE)]
    if hasattr(value, "storage"):
        return value.storage
    return vars(value) if hasattr(value, "__dict__") else value
