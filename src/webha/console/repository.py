"""Read single files of restore points through a machine on which nothing is deployed yet.

The machine sees the backup target as the cluster will, so the control machine needs neither restic nor the share.
"""

from webha.backup import access
from webha.backup.restic_script import build_restic_script
from webha.console import ssh
from webha.machine import apt
from webha.secrets.credentials import read_supplied_secret
from webha.settings.schema import Settings
from webha_node.backup import repository
from webha_node.backup.repository import RestorePoint
from webha_node.backup.restic_errors import explain_restic_error
from webha_node.backup.staging import STAGING_DIR
from webha_node.system.sites import FIRST_SITE, add_label

_TIMEOUT_SECONDS = 300


class RepositoryReader:
    """A backup repository, with the credentials in secrets/. Its methods raise ConsoleError."""

    def __init__(self, login: ssh.Login, target: str, data: Settings) -> None:
        """Raise ValueError if a credential is missing."""
        self.login, self.target = login, target
        self._password = read_supplied_secret("backup_password", f"{target} needs its password")
        options = access.build_option_variables(data)
        self._credentials = access.build_credentials(target, self._password, data.backup_host_key, **options)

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
        script = build_restic_script(self._credentials, _TIMEOUT_SECONDS, "--no-lock", *arguments)
        try:
            return ssh.run_private_script(self.login, script)
        except ssh.ScriptError as error:
            if "not found in snapshot" in str(error):  # cmd/restic/cmd_dump.go
                return ""
            problem = explain_restic_error(str(error), self.target, self._password)
            raise ssh.ConsoleError(f"{self.login.name}: {problem}") from error
