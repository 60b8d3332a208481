"""Parsing of the backup target: a directory shared by all nodes, an SFTP server, S3, or restic's REST server."""

import re
from dataclasses import dataclass
from shlex import join, quote

from webha.backup.manifest import KNOWN_HOSTS_PATH, SSH_KEY_PATH

SSH_PORT = 22


@dataclass(frozen=True)
class SftpServer:
    """An SFTP backup server and the account that logs in to it."""

    user: str
    host: str
    port: int

    @property
    def command(self) -> str:
        """The ssh command with which restic connects to the server.

        It logs in with the cluster's key and accepts only the host key in ``backup_host_key``.
        """
        options = {
            "BatchMode": "yes",
            "StrictHostKeyChecking": "yes",
            "UserKnownHostsFile": KNOWN_HOSTS_PATH,
            "IdentitiesOnly": "yes",
            "ConnectTimeout": "20",
            "ServerAliveInterval": "20",
        }
        option_args = join(word for name, value in options.items() for word in ("-o", f"{name}={value}"))
        login = quote(f"{self.user}@{self.host}")
        return f"ssh -F none {option_args} -i {SSH_KEY_PATH} -p {self.port} {login} -s sftp"

    def format_known_hosts_line(self, key: str) -> str:
        """Return the server's line for an ssh(1) known_hosts file."""
        return f"[{self.host}]:{self.port} {key}" if self.port != SSH_PORT else f"{self.host} {key}"


def is_remote_target(target: str) -> bool:
    """Return True if the target is not a directory on the nodes."""
    return not target.startswith("/")


def parse_sftp_target(target: str) -> SftpServer | None:
    """Return the server of an ``sftp://`` target, or None for any other target."""
    match = re.fullmatch(r"sftp://([^@]+)@([^:/]+)(?::(\d+))?//.*", target)
    return SftpServer(match[1], match[2], int(match[3] or SSH_PORT)) if match else None


def is_s3_target(target: str) -> bool:
    return target.startswith("s3:")


def is_rest_target(target: str) -> bool:
    return target.startswith("rest:")
