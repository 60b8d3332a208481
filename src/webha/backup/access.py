"""Credentials for remote backup targets, kept on the control machine and given only to the nodes."""

from urllib.parse import quote

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

from webha.backup.manifest import CERTIFICATE_PATH, ENVIRONMENT_PATH, KNOWN_HOSTS_PATH, SSH_KEY_PATH
from webha.backup.target import is_rest_target, is_s3_target, parse_sftp_target
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.render import render
from webha.secrets.certificates import encode_private_key
from webha.secrets.credentials import (
    DEPLOYED,
    find_secret,
    read_or_create_secret_file,
    read_supplied_secret,
    write_secret_file,
)
from webha.secrets.keys import list_pem_blocks
from webha.settings.schema import Settings
from webha_node.backup.repository import (
    APPEND_ONLY_VARIABLE,
    REST_URL_VARIABLE,
    S3_LOOKUP_VARIABLE,
    SFTP_COMMAND_VARIABLE,
)

SSH_KEY_SECRET_NAME = "backup_ssh_key"
S3_SECRET_NAMES = {"AWS_ACCESS_KEY_ID": "backup_s3_id", "AWS_SECRET_ACCESS_KEY": "backup_s3_secret"}
REST_PASSWORD_NAME = "backup_rest_password"
_HEADER = f"# {MANAGED_HEADER} (tasks/backups.py)\n"


def get_certificate_name(target: str) -> str | None:
    """Return the name of the secret that can hold a private certificate of the target's server."""
    if is_rest_target(target):
        return "backup_rest_certificate"
    return "backup_s3_certificate" if is_s3_target(target) else None


def build_option_variables(data: Settings) -> dict[str, str]:
    """Return the environment variables for the settings that describe the target."""
    values = {
        APPEND_ONLY_VARIABLE: "1" if data.backup_append_only else None,
        "AWS_DEFAULT_REGION": data.backup_s3_region,
        S3_LOOKUP_VARIABLE: None if data.backup_s3_lookup == "auto" else data.backup_s3_lookup,
    }
    return {name: value for name, value in values.items() if value}


def build_credentials(target: str, password: str, host_key: str | None, **options: str) -> dict[str, str]:
    """Return the files with which restic opens ``target``, as a map of path to content. Raises ValueError.

    The ``options`` are those of :func:`build_option_variables`.
    """
    variables, files = build_target_environment(target), build_ssh_files(target, host_key)
    if (name := get_certificate_name(target)) and (certificate := find_secret(name)):
        if not list_pem_blocks(certificate) or "PRIVATE KEY" in certificate:
            raise ValueError(f"secrets/{name} must hold a certificate in PEM format, and no key")
        files[CERTIFICATE_PATH] = f"{_HEADER}{certificate}\n"
        # Go trusts this file in addition to those in /etc/ssl/certs (crypto/x509/root_unix.go).
        variables["SSL_CERT_FILE"] = CERTIFICATE_PATH
    environment = render("backup/backup.env.j2", target=target, password=password, more=variables | options)
    return {ENVIRONMENT_PATH: environment, **files}


def build_target_environment(target: str) -> dict[str, str]:
    """Return the environment variables that restic needs for ``target``, apart from the password.

    Raises ValueError if an S3 or REST credential is missing, which only the target's owner can supply.
    """
    server = parse_sftp_target(target)
    if server is not None:
        return {SFTP_COMMAND_VARIABLE: server.command}
    if is_rest_target(target):
        password = read_supplied_secret(REST_PASSWORD_NAME, f"{target} asks for its user's password")
        return {REST_URL_VARIABLE: target.replace("@", f":{quote(password, safe='')}@", 1)}
    if is_s3_target(target):
        reason = f"{target} asks for an access key"
        return {variable: read_supplied_secret(name, reason) for variable, name in S3_SECRET_NAMES.items()}
    return {}


def build_ssh_files(target: str, host_key: str | None) -> dict[str, str]:
    """Return the private key and known-hosts files for an SFTP target, as a map of path to content.

    The cluster's key is generated once, and its public half is stored next to it in the secrets directory. Other
    targets need no files. Raises ValueError if ``host_key`` is missing.
    """
    server = parse_sftp_target(target)
    if server is None:
        return {}
    if host_key is None:
        raise ValueError(
            f"backup_host_key is None, so any machine that answers as {server.host} would be trusted. Set it to that "
            f"machine's public key: ssh-keyscan -t ed25519 {server.host} shows one, "
            "compare it with the machine's own (/etc/ssh/ssh_host_ed25519_key.pub)"
        )
    deployed_key = DEPLOYED.get(SSH_KEY_SECRET_NAME)
    private_key = (deployed_key or read_or_create_secret_file(SSH_KEY_SECRET_NAME, _generate_ssh_key)) + "\n"
    public_key = load_pem_private_key(private_key.encode(), None).public_key()
    line = public_key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
    write_secret_file(f"{SSH_KEY_SECRET_NAME}.pub", f"{line} webha-backup\n")
    return {
        SSH_KEY_PATH: _HEADER + private_key,
        KNOWN_HOSTS_PATH: f"{_HEADER}{server.format_known_hosts_line(host_key)}\n",
    }


def _generate_ssh_key() -> str:
    """Generate a private key in PEM format.

    ssh(1) accepts PEM with our header line in front of it, which it does not for OpenSSH's own format.
    """
    return encode_private_key(ec.generate_private_key(ec.SECP256R1()))
