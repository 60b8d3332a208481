"""Read single files of restore points through a machine on which nothing is deployed yet.

The machine sees the backup target as the cluster will, so the control machine needs neither restic nor the share.
"""

import shlex

from webha.backup import access
from webha.console import ssh
from webha.machine import apt
from webha.secrets.credentials import read_supplied_secret
from webha_node.backup import repository
from webha_node.backup.repository import RestorePoint
from webha_node.backup.restic_errors import explain_restic_error
from webha_node.backup.staging import STAGING_DIR
from webha_node.system.sites import FIRST_SITE, add_label

_NODE_FOLDER = "/etc/webha/"  # where a deployed node has the files for an SFTP target
_TIMEOUT_SECONDS = 300


class RepositoryReader:
    """A backup repository, with the credentials in secrets/. Its methods raise ConsoleError."""

    def __init__(self, login: ssh.Login, target: str, host_key: str | None) -> None:
        """Raise ValueError if a credential is missing."""
        self.login, self.target = login, target
        password = read_supplied_secret("backup_password", f"{target} needs its password")
        variables = {
            "RESTIC_REPOSITORY": target,
            "RESTIC_PASSWORD": password,
            **access.build_target_environment(target),
        }
        sftp_command = variables.pop(repository.SFTP_COMMAND_VARIABLE, "").replace(_NODE_FOLDER, "./")
        self._options = ["--no-lock", "--no-cache", *(["-o", f"sftp.command={sftp_command}"] if sftp_command else [])]
        # restic exits before it has read ssh's error message.
        self._diagnosis = f"timeout 30 {sftp_command}" if sftp_command else ":"
        self._preparation = [
            "set -e; umask 077",
            'folder=$(mktemp -d -p /run); trap \'rm -rf "$folder"\' EXIT; cd "$folder"',
        ]
        self._preparation += [f"export {name}={shlex.quote(value)}" for name, value in variables.items()]
        for path, text in access.build_ssh_files(target, host_key).items():
            self._preparation.append(f"printf %s {shlex.quote(text)} > {path.removeprefix(_NODE_FOLDER)}")

    def install_restic(self) -> None:
        try:
            ssh.run_private_script(self.login, f"command -v restic && exit\nset -eu -- restic\n{apt.INSTALL_SCRIPT}")
        except ssh.ScriptError as error:
            raise ssh.ConsoleError(
                f"cannot install restic on {self.login.name}: {ssh.get_last_line(str(error))}"
            ) from error

    def list_points(self) -> list[RestorePoint]:
        return [point for point in repository.parse_snapshots(self._run_restic("snapshots", "--json")) if point.site]

    def read_file(self, point: RestorePoint, path: str) -> str:
        """Return the text of a file in a restore point, or an empty string if it has no such file."""
        stage = add_label(STAGING_DIR, "" if point.site == FIRST_SITE else point.site)
        return self._run_restic("dump", point.id, f"{stage}/{path}")

    def _run_restic(self, *arguments: str) -> str:
        restic = shlex.join(["timeout", str(_TIMEOUT_SECONDS), "restic", *self._options, *arguments])
        try:
            script = [*self._preparation, f"{restic} || {{ {self._diagnosis}; exit 1; }}"]
            return ssh.run_private_script(self.login, "\n".join(script))
        except ssh.ScriptError as error:
            if "not found in snapshot" in str(error):  # cmd/restic/cmd_dump.go
                return ""
            raise ssh.ConsoleError(f"{self.login.name}: {explain_restic_error(str(error), self.target)}") from error
