"""Credentials for remote backup targets, kept on the control machine and given only to the nodes."""

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

from webha.backup.manifest import HOST_KEYS, SSH_KEY
from webha.backup.target import s3, sftp
from webha.ground.manifest import HEADER
from webha.secrets.certificates import in_pem
from webha.secrets.credentials import SECRETS, kept, of_environment, replace
from webha_node.backup.repository import SFTP

KEY = "backup_ssh_key"
_S3 = {"AWS_ACCESS_KEY_ID": "backup_s3_id", "AWS_SECRET_ACCESS_KEY": "backup_s3_secret"}


def variables(target: str) -> dict[str, str]:
    """Return the environment variables that restic needs for ``target``, apart from the password.

    Raises ValueError if an S3 credential is missing, which only the target's owner can supply.
    """
    server = sftp(target)
    if server is not None:
        return {SFTP: server.command}
    return {variable: _given(name, target) for variable, name in _S3.items()} if s3(target) else {}


def _given(name: str, target: str) -> str:
    path = SECRETS / name
    credential = of_environment(name) or (path.read_text().strip() if path.exists() else "")
    if not credential or "\n" in credential:
        raise ValueError(f"{target} asks for an access key: write it into {path}, one line (or WEBHA_{name.upper()})")
    return credential


def files(target: str, host_key: str | None) -> dict[str, str]:
    """Return the private key and known-hosts files for an SFTP target, as a map of path to content.

    The cluster's key is generated once, and its public half is stored next to it in the secrets directory. Other
    targets need no files. Raises ValueError if ``host_key`` is missing.
    """
    server = sftp(target)
    if server is None:
        return {}
    if host_key is None:
        raise ValueError(
            f"backup_host_key is None, so any machine that answers as {server.host} would be trusted. Set it to that machine's public key: "
            f"ssh-keyscan -t ed25519 {server.host} shows one, compare it with the machine's own (/etc/ssh/ssh_host_ed25519_key.pub)"
        )
    private_key = kept(KEY, _new) + "\n"
    public_key = load_pem_private_key(private_key.encode(), None).public_key()
    line = public_key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
    replace(f"{KEY}.pub", f"{line} webha-backup\n")
    header = f"# {HEADER} (tasks/backups.py)\n"
    return {SSH_KEY: header + private_key, HOST_KEYS: f"{header}{server.known(host_key)}\n"}


def _new() -> str:
    """Generate a private key in PEM format.

    ssh(1) accepts PEM with our header line in front of it, which it does not for OpenSSH's own format.
    """
    return in_pem(ec.generate_private_key(ec.SECP256R1()))
