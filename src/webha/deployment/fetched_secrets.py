"""Store the secrets that were read from the nodes in the folder's secrets/."""

import time
from pathlib import Path
from tempfile import mkdtemp

from webha.deployment import secret_check
from webha.deployment.record import Record
from webha.deployment.secret_check import LiveSecrets, State
from webha.deployment.values import compute_digest
from webha.fencing.devices import PASSWORD_NAME as FENCE_PASSWORD
from webha.secrets import credentials, keys, status_page
from webha.settings.schema import Settings

_CA_FILES = (keys.CA_FILE, keys.CA_CERTIFICATE_FILE, keys.NEXT_CA_FILE, keys.FORMER_CA_FILE)


def store_secrets(live: LiveSecrets, settings: Settings, record: Record | None = None) -> list[str]:
    """Write the secrets that the folder lacks or has out of date, keep the replaced files, and return a report.

    With a ``record``, a value that the cluster has never had is a change that awaits its deploy, and stays.
    """

    def was_replaced(name: str, value: str) -> bool:
        return record is None or not value or compute_digest({name: value}, name) in record.history.get(name, {})

    differences = secret_check.compare_secrets(live, settings, was_replaced)
    names = [difference.name for difference in differences if difference.state != State.NEW]
    kept = [difference.name for difference in differences if difference.state == State.NEW]
    new = _merge_fence_passwords({name: live[name] for name in names if name in live}, settings)
    obsolete = list(new)
    if status_page.HASH_FILE in names:
        obsolete.append(status_page.PASSWORD_NAME)
    if keys.CA_FILE in names:
        new |= secret_check.select_issued_certificates(live, settings.cluster_name)
        if keys.CA_CERTIFICATE_FILE in live:
            new[keys.CA_CERTIFICATE_FILE] = live[keys.CA_CERTIFICATE_FILE]
        obsolete += [*_CA_FILES, *new]
    report = []
    if kept:
        files = ", ".join(kept).replace(status_page.HASH_FILE, status_page.PASSWORD_NAME)
        report.append(
            f"These differ from the nodes' and look new, so the next deploy applies them: {files}. "
            "To get the nodes' instead, remove their files or WEBHA_ variables, and pull again."
        )
    if existing := {name for name in obsolete if (keys.SECRETS_DIR / name).exists()}:
        folder = Path(mkdtemp(prefix=time.strftime("replaced-%Y-%m-%d-"), dir=keys.SECRETS_DIR))
        for name in existing:
            (keys.SECRETS_DIR / name).rename(folder / name)
        report.append(f"Moved to secrets/{folder.name}/: {', '.join(sorted(existing))}.")
    for name, value in new.items():
        credentials.write_secret_file(name, f"{value}\n")
    fetched = ", ".join(sorted([*new, *secret_check.save_newer_certificates(live, settings.cluster_name)]))
    report.insert(0, f"Fetched into secrets/: {fetched}." if fetched else "No secret needs fetching.")
    overridden = filter(credentials.get_secret_from_env, dict.fromkeys(obsolete))
    report += [
        f"WEBHA_{name.upper()} overrides the fetched secret with another value: unset it." for name in overridden
    ]
    if keys.OWN_SITE_FILE in new and not str(settings.https_key).endswith(keys.OWN_SITE_FILE):
        report.append(
            f'To keep the nodes\' certificate, set https_certificate and https_key to "secrets/{keys.OWN_SITE_FILE}".'
        )
    return report


def list_unavailable_secrets(live: LiveSecrets, settings: Settings) -> list[str]:
    """Return advice on each secret that neither the folder nor the nodes have."""
    advice = []
    issued = secret_check.select_issued_certificates(live, settings.cluster_name)
    if issued and not credentials.find_secret(keys.CA_FILE):
        advice.append(
            "The CA's key is never on the nodes. Get secrets/ca.pem from a colleague, or create a new CA with "
            "webha rotate --part ca. Until then, this folder cannot add a host name or renew a certificate."
        )
    if status_page.HASH_FILE in live and not credentials.find_secret(status_page.PASSWORD_NAME):
        advice.append(
            "The status page keeps its password, of which the nodes have only a hash. To set another, write it into "
            f"secrets/{status_page.PASSWORD_NAME} and deploy."
        )
    if not credentials.find_secret("drupal_admin_password"):
        advice.append("The sites' administrators keep their passwords, which cannot be read back.")
    return advice


def _merge_fence_passwords(secrets: dict[str, str], settings: Settings) -> dict[str, str]:
    """Return the secrets with one fence password, if all devices have the same and none has a file of its own."""
    names = [f"{FENCE_PASSWORD}_{node}" for node in settings.fencing]
    passwords = {secrets.get(name) for name in names}
    if len(passwords) != 1 or None in passwords or any(map(credentials.find_secret, names)):
        return secrets
    return {FENCE_PASSWORD if name in names else name: value for name, value in secrets.items()}
