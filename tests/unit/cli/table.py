"""The table of outcomes: every command, started as ``webha`` and as pyinfra, against every fault.

``python -m tests.unit.cli.table [WORD...]`` prints it, or the whole output of the cells whose names have all the words.
The rows come from the catalogue of commands, so a new command joins the table by itself.
"""

import json
import re
import shlex
import shutil
import sys
from collections.abc import Iterator
from dataclasses import astuple, dataclass
from datetime import UTC, datetime
from pathlib import Path
from secrets import token_urlsafe
from tempfile import TemporaryDirectory

import paramiko

from webha.cli.commands import cli
from webha.cli.tasks import build_pyinfra_arguments
from webha.secrets.certificates import generate_ca
from webha.secrets.credentials import SECRET_BYTES, write_secret_file
from webha.settings.folder import InventoryEntry, create_project_folder
from webha.settings.schema import Settings
from webha_node.system.task_commands import DRUSH_TASK, SECTIONS, TaskCommand

from ..converged import ADDRESSES
from ..lock.control import Run, ended
from ..prepared import SECRETS
from ..site.archives import DRUPAL, write_tar
from ..stubs import NAMES
from .table_nodes import EVENTS_FILE, Fault

COMMANDS = [command for section in (*SECTIONS.values(), [DRUSH_TASK]) for command in section]
PROGRAMS = ("webha", "pyinfra")
FAULTS = {
    "no node reachable": Fault(down=NAMES),
    "one node down": Fault(down=NAMES[2:]),
    "the named node down": Fault(down=NAMES[1:2]),
    "wrong SSH key": Fault(wrong_key=NAMES),
    "held lock": Fault(is_locked=True),
    "a node refuses": Fault(refuses=True),
    "a node drops out": Fault(drops=True),
}
LIMITS = {"--limit without nodes": "control", "--limit one node": NAMES[0]}  # only pyinfra has this option
# In these columns, the command runs in a second folder, after the first has deployed the cluster.
SECOND_FOLDERS = ("stale settings", "stale secrets", "no secrets", "older version")
LATER_VERSION = "99.0.0"
STAGING = shlex.quote('further_sites={"test": {"staging_of": "main", "server_name": "test.example.org"}}')
# The arguments of a command are those of its example, unless they are given here.
ARGUMENTS = {
    "deploy": "",
    "import": "--files uploads.tar",
    "update": "--site-source release.tar.gz",
    "copy": f"main test --data {STAGING}",
    "promote": f"test main --data {STAGING}",
    "undelete": f"test main --data app=wordpress --data {STAGING}",
    "patch": "--data app=wordpress",
    "upgrade": "",
    "erase": "--site blog --confirm hacloud --no-before",
    "recover": "--off nodoha2,nodoha3 --confirm hacloud",
}
# The job of these commands is a node program. The job of the others begins with their first change.
PROGRAM_COMMANDS = (
    *("alert", "import", "update", "rollback", "export", "drush", "restore", "drill", "upgrade", "restart"),
    *("maintenance", "copy", "promote", "patch", "clean"),
)
SETTINGS = {
    "vip": "10.0.0.250",
    "backup_target": "/srv/share/points",
    "drupal_feed": None,
    "alert_url": "https://alerts.example.org/",
}


@dataclass(frozen=True)
class Outcome:
    """How a run ended, the changes that it sent to the nodes, and whether its job was among them."""

    exit_code: int
    output: str
    changes: list[str]
    has_reached_job: bool

    @property
    def has_changed(self) -> bool:
        return bool(self.changes)

    @property
    def last_line(self) -> str:
        lines = [line.strip() for line in self.output.splitlines() if line.strip() and "Disconnecting" not in line]
        return re.sub(r" in \S+ line \d+:", ":", lines[-1]) if lines else ""


@dataclass(frozen=True)
class Cell:
    """One command, started by ``program``, against the fault or the limit named ``column``."""

    column: str
    command: TaskCommand
    program: str

    def __str__(self) -> str:
        return f"{self.column}: {self.program} {self.command.name}"

    def run(self, folder: Path) -> Outcome:
        if self.column in SECOND_FOLDERS:
            return run_in_second_folder(folder, self.column, self.program, self.command, "-y")
        fault = FAULTS.get(self.column, Fault())
        return run_command(folder, fault, self.program, self.command, "-y", limit=LIMITS.get(self.column))


def list_cells(*columns: str) -> Iterator[Cell]:
    for column in columns or (*FAULTS, *LIMITS):
        # A drop-out is a slow column, and ends as a refusal does but for the exit code: one program is enough.
        programs = ("pyinfra",) if column in LIMITS else ("webha",) if column == "a node drops out" else PROGRAMS
        commands = [command for command in COMMANDS if column != "the named node down" or "node" in command.arguments]
        yield from (Cell(column, command, program) for command in commands for program in programs)


def run_command(
    folder: Path,
    fault: Fault,
    program: str,
    command: TaskCommand,
    options: str = "",
    *,
    limit: str | None = None,
    typed: str = "",
) -> Outcome:
    """Run ``command`` with ``webha``'s ``options``, or with their equivalent for pyinfra."""
    arguments = shlex.split(f"{options} {ARGUMENTS.get(command.name, command.example)}".replace("web2", NAMES[1]))
    if program == "webha":
        arguments = [command.name, *arguments]
    else:
        values = cli.commands[command.name].make_context("", arguments).params
        arguments = build_pyinfra_arguments(command, {"run" if key == "words" else key: values[key] for key in values})
        arguments += ["--limit", limit] if limit else []
    events_file = folder / EVENTS_FILE
    events_file.write_text("")
    (folder / ".ssh/known_hosts").write_text("")  # ports recur, with other host keys
    nodes = json.dumps([*astuple(fault), command.name in PROGRAM_COMMANDS])
    run = ended(Run(folder, folder, nodes, program, *arguments, server=f"{__package__}.table_server"), typed)
    events = [json.loads(line) for line in events_file.read_text().splitlines()]
    return Outcome(run.code, run.out + run.err, [script for _, script in events], any(is_job for is_job, _ in events))


def create_folder(folder: Path) -> Path:
    """Write a cluster's folder as ``webha init`` does, with the files that the commands' arguments name."""
    create_project_folder(folder, [InventoryEntry(*node) for node in ADDRESSES.items()])
    with (folder / "group_data/all.py").open("a") as file:
        file.writelines(f"{key} = {value!r}\n" for key, value in SETTINGS.items())
    (folder / ".ssh").mkdir()
    paramiko.ECDSAKey.generate().write_private_key_file(str(folder / "key"))
    write_tar(folder / "release.tar.gz", DRUPAL)
    write_tar(folder / "uploads.tar", {"files/logo.png": "an image"})
    return folder


def run_in_second_folder(parent: Path, column: str, program: str, command: TaskCommand, options: str) -> Outcome:
    """Run a command in a copy of the folder that has deployed the cluster. ``column`` says how the copy differs."""
    first, second, state = parent / "first", parent / "second", parent / "nodes.pickle"
    if not state.exists():
        _deploy_from(create_folder(first), state)
    shutil.rmtree(second, ignore_errors=True)
    shutil.copytree(first, second)
    if column == "stale settings":
        text = (second / "group_data/all.py").read_text()
        (second / "group_data/all.py").write_text(re.sub(r"(?m)^(backup|alert|apache|php|client)_.*", "", text))
    if column in ("stale secrets", "no secrets"):
        shutil.rmtree(second / "secrets")
    if column == "stale secrets":
        for name in ("drupal_db_password", "drupal_hash_salt", "backup_password", "status_page_password"):
            write_secret_file(name, token_urlsafe(SECRET_BYTES), second / "secrets")
        write_secret_file("ca.pem", generate_ca("hacloud", datetime.now(UTC)), second / "secrets")
    fault = Fault(state=str(state), version=LATER_VERSION if column == "older version" else "")
    return run_command(second, fault, program, command, options)


def _deploy_from(folder: Path, state: Path) -> None:
    (folder / "rules.conf").write_text("Redirect /old /new\n")
    with (folder / "group_data/all.py").open("a") as file:
        file.write("apache_rules = 'rules.conf'\nphp_settings = {'max_input_vars': 5000}\nbackup_at = '01:00'\n")
        file.write(f"status_page = True\ndomain = {Settings.domain!r}\nserver_name = {Settings.server_name!r}\n")
    write_secret_file("drupal_db_password", SECRETS["WEBHA_DRUPAL_DB_PASSWORD"], folder / "secrets")
    outcome = run_command(folder, Fault(state=str(state)), "webha", COMMANDS[0], "-y")
    assert outcome.exit_code == 0, outcome.output


def main(words: list[str]) -> None:
    with TemporaryDirectory() as directory:
        folder = create_folder(Path(directory))
        for cell in list_cells(*FAULTS, *LIMITS, *SECOND_FOLDERS):
            if all(word in str(cell) for word in words):
                outcome = cell.run(folder)
                mark = "TRACEBACK " if "Traceback" in outcome.output else ""
                print(f"{cell!s:46} {outcome.exit_code}  {mark}{outcome.last_line}", flush=True)
                print(outcome.output if words else "", end="")


if __name__ == "__main__":
    main(sys.argv[1:])
