"""Keep a run from replacing the secrets in use with missing or outdated ones."""

from collections.abc import Collection

from webha.deployment import secret_check
from webha.deployment.secret_check import Difference, LiveSecrets, State
from webha.deployment.values import has_key
from webha.secrets import credentials, keys, status_page


def use_live_secrets(
    live: LiveSecrets, differences: Collection[Difference], inputs: tuple[str, ...], cluster: str
) -> None:
    """Make the run work with the secrets in use, except for new values of those that match ``inputs``."""
    names = [item.name for item in differences if item.state != State.NEW or not has_key(item.name, inputs)]
    secret_check.save_newer_certificates(live, cluster)
    # Each folder would salt its hashes differently. A hash that does not fit the password is replaced all the same.
    hashes = [name for name in live if name.endswith(".htpasswd")]
    credentials.DEPLOYED.update({name: live[name] for name in (*names, *hashes) if name in live})
    if status_page.HASH_FILE in names:
        credentials.DEPLOYED[status_page.PASSWORD_NAME] = ""
    issued = secret_check.select_issued_certificates(live, cluster)
    if issued and (keys.CA_FILE in names or not (keys.SECRETS_DIR / keys.CA_FILE).exists()):
        credentials.DEPLOYED.update({**issued, keys.CA_CERTIFICATE_FILE: live.get(keys.CA_CERTIFICATE_FILE, "")})
