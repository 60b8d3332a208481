"""The lab as a :class:`tests.sequence.driver.Driver`: real ``webha`` commands, and real WordPress behind its caches."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from pathlib import Path

from lab import access, network
from lab.layout import SHARE_DIR
from lab.patience import scale_timeout
from tests.faults.restore_points import TARGET
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, find_active_node, find_gluster_problem, lab, on, wait_until
from tests.sequence.driver import Result
from tests.sequence.lab_folder import (
    ADDED_PLUGIN,
    FOLDER,
    HOSTS,
    SECOND_FOLDER,
    SOURCE,
    format_local_settings,
    read_secret,
)
from tests.sequence.model import LIVE, STAGING, Content, Release, Tables
from tests.sequence.repository import Repository
from webha_node.site.state_folders import REPLACEMENT_MARKER
from webha_node.system.sites import get_site_root
from webha_node.web.apache import CACHE_BYPASS_COOKIE

REPOSITORY_DIR = SHARE_DIR / Path(TARGET).name
LOG = FOLDER / "commands.log"
_PAGE_CACHE_SECONDS = 15  # more than a cached page lives
_NODE_PROGRAMS = "'node[.]pyz (backup|copy|site)$'"
_FIRST_FOLDER_COMMANDS = ("deploy", "rotate", "clean", "export", "import")  # these write or read the folder
_HASH_CONFIGURATION = (
    "find /etc/webha /etc/apache2 /etc/php /etc/mysql /etc/systemd/system /usr/local/lib/webha/node.pyz "
    "-type f -exec sha256sum {} +"
)


def start_command(*arguments: str, folder: Path = FOLDER) -> subprocess.Popen[str]:
    return subprocess.Popen(
        network.build_hub_command("webha", *arguments),
        cwd=folder,
        env=access.build_environment(),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )


def finish_command(process: subprocess.Popen[str]) -> Result:
    output = process.communicate(timeout=scale_timeout(1800))[0]
    with LOG.open("a") as log:
        log.write(f"$ {shlex.join(process.args[process.args.index('webha') :])}\n{output}exit {process.returncode}\n\n")
    undo = re.search(r"^To undo .*?: webha (.*)\s*\Z", output, re.MULTILINE)
    return Result(process.returncode, output, tuple(shlex.split(undo[1])) if undo else ())


class LabDriver:
    """The cluster that ``FOLDER`` describes."""

    sites = tuple(HOSTS)
    uploads_path = "wp-content/uploads/sequence"

    def __init__(self) -> None:
        self.folder = FOLDER  # of the admin whose turn it is
        self.running = sorted(ADDRESSES)  # the nodes that are on
        self._may_be_locked = True
        self._cookie: tuple[str, ...] = ()  # a visitor who has just written gets past the page cache

    @property
    def lacks_node(self) -> bool:
        return len(self.running) < len(ADDRESSES)

    @property
    def repository(self) -> Repository:
        return Repository(REPOSITORY_DIR, read_secret("backup_password"))

    def run(self, *arguments: str) -> Result:
        if self.folder == FOLDER or arguments[0] in _FIRST_FOLDER_COMMANDS:
            return self._run_in(FOLDER, *arguments)
        return self.run_in_second_folder(*arguments)

    def run_in_second_folder(self, *arguments: str) -> Result:
        """Run a command in the outdated folder, and check that it has not reconfigured the cluster."""
        before = set(on(self.running[0], _HASH_CONFIGURATION).splitlines())
        result = self._run_in(SECOND_FOLDER, *arguments)
        changed = before ^ set(on(self.running[0], _HASH_CONFIGURATION).splitlines())
        assert not changed, f"the second folder has changed {changed}:\n{result.output}"
        return result

    def _run_in(self, folder: Path, *arguments: str) -> Result:
        self._cookie = ()
        if arguments[0] == "export":
            shutil.rmtree(FOLDER / arguments[-1], ignore_errors=True)
        result = finish_command(start_command(*arguments, "-y", folder=folder))
        if self._may_be_locked and "--data takeover=True" in result.output and arguments[0] != "status":
            self._may_be_locked = False
            return finish_command(start_command(*arguments, "-y", "--data", "takeover=True", folder=folder))
        return result

    def run_successfully(self, *arguments: str) -> None:
        result = self.run(*arguments)
        assert result.code == 0, result.output

    def interrupt(self, fault: str, site: str, *arguments: str) -> None:
        node, root, process = (
            find_active_node(self.running),
            get_site_root(DOCROOT, site),
            start_command(*arguments, "-y"),
        )
        has_begun = f"[ -s {root}/{REPLACEMENT_MARKER} ] || grep -qs '\"updating\"' {root}/.webha-releases/journal.json"
        delay = 0 if arguments[0] == "update" else 0.3
        on(node, f"until {has_begun}; do sleep 0.05; done; sleep {delay}; pkill -STOP -f {_NODE_PROGRAMS}")
        self._may_be_locked = True
        if fault == "kill":
            os.killpg(process.pid, signal.SIGKILL)
            on(node, f"pkill -KILL -f {_NODE_PROGRAMS}")
        else:
            report = lab("cut", node)
            assert "marker was lost" in report, report
            wait_until(lambda: self._request(site, "read")[0] != "000", 120, "another node to answer")
            lab("boot", node)
            wait_until(lambda: self._has_rejoined(node), 300, f"{node} to rejoin", pause=2)
        assert finish_command(process).code != 0, "an interrupted command reported success"

    def _has_rejoined(self, node: str) -> bool:
        state = on(node, "mariadb -e \"SHOW STATUS LIKE 'wsrep_local_state_c%'\"; pgrep -l apache2; mount", check=False)
        return all(word in state for word in ("Synced", "apache2", DOCROOT)) and not find_gluster_problem()

    def read_advice(self, site: str) -> tuple[str, ...]:
        result = self.run("status")
        advice = re.search(
            rf"site {site}: .*was interrupted.*run webha (.*?)(?: or webha|$)", result.output, re.MULTILINE
        )
        assert advice, f"the status has no advice for {site}:\n{result.output}"
        assert result.code == 1, result.output
        return tuple(shlex.split(advice[1]))

    def _request(self, site: str, action: str, *arguments: str) -> tuple[str, str]:
        login = ("-u", f"staging:{read_secret(f'staging_password_{site}')}") if site == STAGING else ()
        form = [word for argument in arguments for word in ("--data-urlencode", f"arguments[]={argument}")]
        options = ("-skL", "-m", "30", "--connect-timeout", "2", "--connect-to", f"::{VIP}", "-w", "%{http_code}")
        output = lab(
            "run",
            "curl",
            *options,
            *self._cookie,
            *login,
            *form,
            f"https://{HOSTS[site]}/?sequence={action}",
            check=False,
        )
        return output[-3:], output[:-3]

    def _post(self, site: str, action: str, *arguments: str) -> None:
        self._cookie = ("-b", CACHE_BYPASS_COOKIE)
        answer = self._request(site, action, *arguments)
        assert answer == ("200", "null"), f"{site} cannot {action} {arguments}: {answer}"

    def visit(self, site: str) -> Content | None:
        status, body = self._request(site, "read")
        if status == "503":
            return None
        assert status == "200", f"{site} answers {status}: {body[-400:]}"
        fields = json.loads(body)
        return Content(**fields | {"release": Release(*fields["release"])})

    def read_identity(self, site: str) -> list[str]:
        """Return the node that serves the site, and its code, settings and secrets. It is empty without an answer."""
        status, body = self._request(site, "identify", "past the page cache")
        return json.loads(body) if status == "200" else []

    def wait_for_content(self, site: str, expected: Content) -> Content | None:
        deadline = time.monotonic() + _PAGE_CACHE_SECONDS
        while (seen := self.visit(site)) not in (expected, None) and time.monotonic() < deadline:
            time.sleep(0.5)
        return seen

    def _run_sql(self, site: str, statements: str) -> list[str]:
        database = "drupal" if site == LIVE else f"site_{site}"
        return on(
            self.running[0], f"mariadb -NB {database} -e {shlex.quote(f'SET wsrep_sync_wait=15; {statements}')}"
        ).split()

    def read_tables(self, site: str) -> Tables:
        return {
            table.removeprefix("sequence_"): self._run_sql(site, f"SELECT name FROM {table} ORDER BY 1")
            for table in self._run_sql(site, "SHOW TABLES LIKE 'sequence%'")
        }

    def insert_row(self, site: str, table: str, row: str) -> None:
        self._post(site, "insert", table, row)

    def drop_table(self, site: str, table: str) -> None:
        self._post(site, "drop", table)

    def empty_database(self, site: str) -> None:
        self._run_sql(site, f"DROP TABLE {', '.join(self._run_sql(site, 'SHOW TABLES'))}")

    def write_file(self, site: str, name: str, text: str) -> None:
        self._post(site, "write", name, text)

    def write_key(self, site: str, key: str) -> None:
        path = f"{get_site_root(DOCROOT, site)}/.webha-site/wp-config.local.php"
        on(self.running[0], f"printf %s {shlex.quote(format_local_settings(key))} > {path}")

    def prepare_source(self, release: Release, row: str) -> tuple[str, ...]:
        (SOURCE / "version.txt").write_text(release.version)
        (SOURCE / ".env").write_text(release.env)
        if not release.env:
            (SOURCE / ".env").unlink()
        shutil.rmtree(SOURCE / "wp-content/plugins" / ADDED_PLUGIN, ignore_errors=True)
        command = f"wp eval \"sequence_insert('notes', '{row}');\""
        return ("--data", f"site_database_commands={json.dumps([command])}") if row else ()

    def clear_history(self) -> None:
        """Remove what an earlier plan has left, so that a plan always starts from the same state."""
        self.repository.remove_snapshots()
        for site in self.sites:
            for table in self.read_tables(site):
                self.drop_table(site, table)
            paths = ".webha-site/uploads/sequence .webha-releases/{journal.json,imported.json,*.sql.gz}"
            on(find_active_node(self.running), f"cd {get_site_root(DOCROOT, site)} && rm -rf {paths}")
        self._cookie = ("-b", CACHE_BYPASS_COOKIE)
