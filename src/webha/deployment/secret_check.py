"""Compare the folder's secrets with those that the nodes use."""

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum, auto

from webha.deployment.values import has_key
from webha.fencing import devices
from webha.secrets import certificates, credentials, htpasswd, keys, status_page
from webha.settings.schema import Settings
from webha_node.system.hints import OptionHint

LiveSecrets = Mapping[str, str]

_ISSUED_FILES = (keys.SITE_FILE, "node-*.pem")
# Only a rotation generates another one of these, and it deploys that itself. A folder with another generated value is
# therefore out of date, whereas a value that the user has chosen is a change.
_GENERATED_NAMES = ("drupal_db_password*", "drupal_hash_salt*", "staging_password*")
_GENERATED_VALUE = re.compile(r"[A-Za-z0-9_-]{43}")
_STEPS_BY_NAMES = (
    (("drupal_*",), ("drupal",)),
    (("backup_*",), ("backups",)),
    (("fence_*",), ("fencing",)),
    (("alert_*",), ("watch",)),
    (("site_mail_*",), ("apache", "watch")),
    ((keys.CA_FILE,), ("galera", "gluster", "apache")),
    (("*",), ("apache",)),
)
STEPS_WITH_SECRETS = {step for _, steps in _STEPS_BY_NAMES for step in steps}


class State(StrEnum):
    """The state of a secret in the folder, compared with the one in use."""

    MISSING = auto()
    OUTDATED = auto()
    NEW = auto()  # the user has changed it, so a deploy applies it


@dataclass(frozen=True)
class Difference:
    """A secret that the folder does not have as the nodes do."""

    name: str
    state: State

    @property
    def steps(self) -> tuple[str, ...]:
        """The steps of a deploy that would replace the secret."""
        return next(steps for names, steps in _STEPS_BY_NAMES if has_key(self.name, names))


def merge_node_secrets(secrets_by_node: Iterable[LiveSecrets]) -> dict[str, str]:
    """Return the value of each secret that most nodes have, and every CA that any node trusts."""
    candidates: dict[str, list[str]] = {}
    for secrets in secrets_by_node:
        for name, value in secrets.items():
            candidates.setdefault(name, []).append(value)
    merged = {name: max(values, key=values.count) for name, values in candidates.items()}
    if trusted := candidates.get(keys.CA_CERTIFICATE_FILE):
        merged[keys.CA_CERTIFICATE_FILE] = "".join(keys.list_pem_blocks("\n".join(trusted))).strip()
    return merged


def compare_secrets(
    live: LiveSecrets, settings: Settings, was_replaced: Callable[[str, str], bool]
) -> list[Difference]:
    """Return the differences. ``was_replaced`` tells whether another folder has replaced a name's value.

    Raises ValueError if a file in secrets/ is unusable.
    """
    differences = []
    for name, value in live.items():
        if has_key(name, (*_ISSUED_FILES, keys.CA_CERTIFICATE_FILE, "staging_*.htpasswd")):
            continue
        own = _read_own_secret(name, value, settings)
        if own is None:
            differences.append(Difference(name, State.MISSING))
        elif own != value:
            is_outdated = was_replaced(name, own) or _is_generated(name, own)
            differences.append(Difference(name, State.OUTDATED if is_outdated else State.NEW))
    if ca_state := _compare_ca(live, settings.cluster_name):
        differences.append(Difference(keys.CA_FILE, ca_state))
    return differences


def describe_retired_passwords(
    live: LiveSecrets, settings: Settings, was_replaced: Callable[[str, str], bool]
) -> list[str]:
    """Name the replaced passwords that would become valid again, because their site or page is turned on again."""
    staging = [site.get_secret_name(htpasswd.STAGING_PASSWORD_NAME) for site in settings.sites if site.staging_of]
    files = {name: name for name in staging}
    if settings.status_page:
        files[status_page.HASH_FILE] = status_page.PASSWORD_NAME
    return [
        f"another folder has replaced this folder's {file}: write the current or a new password into secrets/{file}"
        for name, file in files.items()
        if name not in live and was_replaced(name, _read_own_secret(name, "", settings) or "")
    ]


def select_issued_certificates(live: LiveSecrets, cluster: str) -> dict[str, str]:
    """Return the keys and certificates that the cluster's CA has issued. The site's may be the owner's own."""
    issued = {}
    for name, pair in live.items():
        if not has_key(name, _ISSUED_FILES) or (certificate := _parse_pair(pair)) is None:
            continue
        is_trusted = certificates.is_issued_by_any(pair, live.get(keys.CA_CERTIFICATE_FILE, ""))
        if is_trusted or certificate.issuer == certificates.make_ca_name(cluster):
            issued[name] = pair
    return issued


def find_node_certificate_expiry(live: LiveSecrets, cluster: str) -> float:
    """Return the time at which the first of the nodes' certificates expires. None of them outlasts its CA."""
    pairs = [pair for name, pair in select_issued_certificates(live, cluster).items() if name != keys.SITE_FILE]
    return min((certificates.parse_pem_certificates(pair)[0].ends for pair in pairs), default=float("inf"))


def save_newer_certificates(live: LiveSecrets, cluster: str) -> list[str]:
    """Copy into secrets/ the certificates that another folder has issued with the same CA, and return their names."""
    saved = []
    own_ca = _read_file(keys.CA_FILE) or _read_file(keys.CA_CERTIFICATE_FILE)
    for name, pair in select_issued_certificates(live, cluster).items():
        own = _read_file(name)
        if own == pair or not certificates.is_issued_by_any(pair, own_ca):
            continue
        own_certificate, deployed = _parse_pair(own), certificates.parse_pem_certificates(pair)[0]
        if own_certificate is None or (
            own_certificate.issuer == deployed.issuer and own_certificate.begins < deployed.begins
        ):
            credentials.write_secret_file(name, f"{pair}\n", keys.SECRETS_DIR)
            saved.append(name)
    return saved


def _compare_ca(live: LiveSecrets, cluster: str) -> State | None:
    """Compare the CA. Its key is not on the nodes, and a folder that only has its certificate is up to date."""
    issued = select_issued_certificates(live, cluster)
    pairs = [pair for name, pair in issued.items() if name != keys.SITE_FILE] or list(issued.values())
    ca_pair = _read_file(keys.CA_FILE)
    if not pairs or (ca_pair and _parse_pair(ca_pair) is None):  # the step that signs explains a damaged file
        return None
    own_ca = ca_pair or _read_file(keys.CA_CERTIFICATE_FILE)
    own_cas = [own_ca, _read_file(keys.NEXT_CA_FILE), _read_file(keys.FORMER_CA_FILE)]
    if any(certificates.is_issued_by_any(pair, "\n".join(own_cas)) for pair in pairs):
        return None
    if not ca_pair and pairs == [_read_file(keys.SITE_FILE)]:  # without TLS between them, the nodes have no ca.crt
        return None
    return State.OUTDATED if any(own_cas) else State.MISSING


def _read_own_secret(name: str, live: str, settings: Settings) -> str | None:
    if name == keys.OWN_SITE_FILE:
        try:
            text = keys.build_site_pem(
                "files", "", [settings.server_name], settings.https_certificate, settings.https_key
            )
        except ValueError:  # tasks/apache.py explains what is wrong
            return ""
        return "".join(keys.list_pem_blocks(text or "")).strip()
    own = credentials.find_secret(name)
    if name == status_page.HASH_FILE:  # the nodes only have the hash
        password = credentials.find_secret(status_page.PASSWORD_NAME)
        if password is None:
            return own
        matching = (text for text in (live, own or "") if htpasswd.is_matching_password(password.encode(), text))
        return next(matching, password)
    if own is None and name.startswith(devices.PASSWORD_NAME):
        own = credentials.find_secret(devices.PASSWORD_NAME)
    return own


def _is_generated(name: str, value: str) -> bool:
    if credentials.get_secret_from_env(name) or not has_key(name, _GENERATED_NAMES):
        return False
    # After this folder's rotation was interrupted, a deploy returns to the former password.
    is_rotating = (
        name.startswith("drupal_db_password") and (keys.SECRETS_DIR / credentials.STAGES_SUBDIRECTORY).exists()
    )
    return bool(_GENERATED_VALUE.fullmatch(value)) and not is_rotating


def _read_file(name: str) -> str:
    path = keys.SECRETS_DIR / name
    return path.read_text(encoding="utf-8-sig", errors="replace").strip() if credentials.has_secret_file(path) else ""


def _parse_pair(pair: str) -> certificates.Certificate | None:
    """Return the certificate in a PEM text, or None unless the text also has the matching key."""
    try:
        return certificates.parse_pem_certificates(certificates.split_key_and_certificate(pair)[1])[0]
    except ValueError, TypeError:
        return None


def describe_differences(differences: Collection[Difference]) -> list[str]:
    """Return the lines of the refusal to replace the secrets in use."""
    lines = []
    if missing := [difference.name for difference in differences if difference.state == State.MISSING]:
        lines.append(f"the nodes use secrets that this folder lacks: {', '.join(missing)}")
    if outdated := [difference.name for difference in differences if difference.state == State.OUTDATED]:
        lines.append(f"these secrets of this folder are not the ones that the nodes use: {', '.join(outdated)}")
    lines.append("Get the current secrets/, or fetch them from the nodes with webha pull (docs/team.md).")
    if outdated and keys.CA_FILE not in outdated:
        lines[-1] += f" To use this folder's instead, add {OptionHint('revert', ','.join(outdated))}"
    return lines
