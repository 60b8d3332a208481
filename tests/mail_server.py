"""A real Exim with TLS and one account, for the tests of the site's mail and of alerts."""

import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

USER, PASSWORD = "site@mail.test", "pässword with 'quotes' & spaces"
_CONFIGURATION = """primary_hostname = mail.test
keep_environment =
spool_directory = {folder}/spool
log_file_path = {folder}/%slog
pid_file_path = {folder}/pid
local_interfaces = {address}
daemon_smtp_ports = 25 : 465 : 587 : 2525
tls_on_connect_ports = 465
tls_advertise_hosts = ${{if eq{{$received_port}}{{2525}}{{}}{{*}}}}
tls_certificate = {folder}/server.pem
acl_smtp_rcpt = check
queue_only
begin acl
check:
  deny !condition = ${{if match{{$sender_helo_name}}{{[.]}}}}
  deny local_parts = gone : left
    message = 550 5.1.1 no such user
  accept authenticated = *
  accept condition = ${{if match{{$received_port}}{{25}}}}
begin authenticators
{mechanism}:
  driver = plaintext
  public_name = {mechanism}
  server_prompts = {prompts}
  server_condition = ${{if eq{{{given}}}{{${{readfile{{{folder}/account}}}}}}}}
  server_advertise_condition = ${{if def:tls_in_cipher}}
"""
_MECHANISMS = {
    "PLAIN": {"prompts": ":", "given": "$auth2 $auth3"},
    "LOGIN": {"prompts": "Username:: : Password::", "given": "$auth1 $auth2"},
}


@dataclass(frozen=True)
class MailServer:
    """Ports 465 and 587 need the account. Port 25 offers STARTTLS and port 2525 does not; both are open."""

    address: str
    folder: Path

    @property
    def certificate(self) -> Path:
        return self.folder / "certificate.pem"

    def take_mails(self) -> list[str]:
        """Remove the accepted mails from the queue, and return each with its envelope and Received header."""
        mails = []
        for header in sorted(self.folder.glob("spool/input/*-H")):
            body = header.with_name(f"{header.name[:-1]}D")
            mails.append(header.read_text() + body.read_text())
            header.unlink()
        return mails


@contextmanager
def run_mail_server(address: str, mechanism: str = "PLAIN", prefix: Sequence[str] = ()) -> Iterator[MailServer]:
    """Run Exim at ``address``. ``prefix`` is a command that enters another network namespace."""
    with tempfile.TemporaryDirectory(prefix="webha_exim_") as name:
        server = MailServer(address, folder := Path(name))
        request = (
            f"openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN={address} -addext subjectAltName=IP:{address}"
        )
        files = ["-keyout", f"{folder}/key.pem", "-out", str(server.certificate)]
        subprocess.run([*request.split(), *files], check=True, capture_output=True)
        (folder / "server.pem").write_text((folder / "key.pem").read_text() + server.certificate.read_text())
        (folder / "account").write_text(f"{USER} {PASSWORD}")
        text = _CONFIGURATION.format(folder=folder, address=address, mechanism=mechanism, **_MECHANISMS[mechanism])
        (folder / "exim.conf").write_text(text)
        folder.chmod(0o755)
        shutil.chown(folder, "Debian-exim")
        process = subprocess.Popen([*prefix, "exim4", "-C", f"{folder}/exim.conf", "-bdf"])
        try:
            log = folder / "mainlog"
            while not (log.exists() and "daemon started" in log.read_text()):
                assert process.poll() is None, "Exim did not start"
                time.sleep(0.05)
            yield server
        finally:
            process.terminate()
            process.wait()
