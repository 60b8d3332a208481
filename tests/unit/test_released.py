"""The names that the released manual shows keep working. released_names.txt lists them, one per line."""

import inspect
import json
import runpy
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from webha.backup.access import build_credentials
from webha.cli.commands import cli
from webha.secrets.mail import read_alert_mail_settings
from webha.settings.schema import Settings

from .lock.control import Run, ended
from .prepared import prepare
from .stubs import NAMES, ROOT

LINES = Path(__file__).with_name("released_names.txt").read_text().splitlines()
# Nodes that accept every login and return no output.
SILENT_NODES_CONFIG = """
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import CommandOutput

SSHConnector.connect = lambda self: None
SSHConnector.run_shell_command = lambda self, command, **arguments: (False, CommandOutput([]))
"""


def list_released(kind: str) -> Iterator[list[str]]:
    """Return the fields of each line of this kind, without the kind."""
    return (line.split()[1:] for line in LINES if line.startswith(f"{kind} "))


def load_released_values(kind: str) -> dict[str, Any]:
    """Return the names and values of the lines of this kind, whose values are JSON."""
    return {line.split()[1]: json.loads(line.split(maxsplit=2)[2]) for line in LINES if line.startswith(f"{kind} ")}


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A folder that ``webha init`` made."""
    assert CliRunner().invoke(cli, ["init", str(tmp_path / "own")]).exit_code == 0
    return tmp_path / "own"


def find_signature_problem(kind: str, module: str, name: str, arguments: list[str]) -> str | None:
    """Return an error message if an operation, fact or function is missing or rejects the arguments."""
    try:
        target = getattr(import_module(module), name)
        function = getattr(target, "command", target) if kind == "fact" else inspect.unwrap(target)
        inspect.signature(function).bind_partial(**dict.fromkeys(arguments))
    except (ImportError, AttributeError, TypeError) as error:
        return f"{kind} {module}.{name}: {error}"
    return None


@pytest.mark.parametrize("kind", ["operation", "fact", "function"])
def test_python_api_still_accepts_the_arguments_of_earlier_versions(kind: str) -> None:
    problems = [
        find_signature_problem(kind, module, name, arguments) for module, name, *arguments in list_released(kind)
    ]
    assert problems
    assert [problem for problem in problems if problem] == []


def test_setting_values_from_earlier_versions_are_still_accepted() -> None:
    assert prepare("tasks/hosts.py", **load_released_values("setting")).operations


def test_task_options_from_earlier_versions_are_still_accepted() -> None:
    assert prepare("tasks/hosts.py", **load_released_values("data")).operations


def test_task_files_from_earlier_versions_still_exist() -> None:
    assert [name for (name,) in list_released("task") if not (ROOT / "tasks" / name).is_file()] == []


def test_cli_commands_still_accept_the_options_of_earlier_versions() -> None:
    released = list(list_released("cli"))
    assert released
    for name, *options in released:
        assert set(options) <= {option for parameter in cli.commands[name].params for option in parameter.opts}, name


def test_webha_init_still_creates_every_file_that_earlier_versions_created(project: Path) -> None:
    ((_, *files),) = list_released("command")
    assert [name for name in files if not (project / name).is_file()] == []


def test_galera_uses_the_inventory_address_instead_of_the_ssh_hostname(project: Path) -> None:
    """This package reads two inventory fields: ``address``, and ``ssh_hostname`` as its fallback."""
    nodes = [
        (name, {"ssh_hostname": f"10.9.9.{number}", "address": f"10.0.0.13{number}"})
        for number, name in enumerate(NAMES)
    ]
    (project / "inventory.py").write_text(f"nodes = {nodes}\n")
    plan = prepare("tasks/galera.py", root=project)
    written = "".join(text for _, name, _, text in plan.rendered if name == "galera/galera.cnf.j2")
    assert "gcomm://10.0.0.130,10.0.0.131,10.0.0.132" in written
    assert "10.9.9" not in written


def test_ssh_login_environment_variables_from_earlier_versions_still_work(monkeypatch: pytest.MonkeyPatch) -> None:
    for variable, _ in list_released("login"):
        monkeypatch.setenv(variable, f"of {variable}")
    nodes = runpy.run_path(str(ROOT / "inventory.py"))["nodes"]
    for variable, field in list_released("login"):
        assert {data[field] for _, data in nodes} == {f"of {variable}"}


def test_drupal_archive_environment_variable_from_earlier_versions_still_works(monkeypatch: pytest.MonkeyPatch) -> None:
    ((variable, setting),) = list_released("archive")
    monkeypatch.setenv(variable, "/srv/drupal.tar.gz")
    assert runpy.run_path(str(ROOT / "group_data/all.py"))[setting] == "/srv/drupal.tar.gz"


def test_secret_from_an_environment_variable_is_not_written_to_the_secrets_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for variable, _ in list_released("secret"):
        monkeypatch.setenv(variable, "a secret")
    prepare("tasks/drupal.py")
    prepare("tasks/backups.py", backup_target="/srv/points", backup_second_password=True)
    assert [name for _, name in list_released("secret") if (tmp_path / "secrets" / name).exists()] == []


def test_credentials_for_other_servers_are_still_read_from_their_environment_variables(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for variable, name in list_released("credential"):  # each value is valid as a password and as a certificate
        monkeypatch.setenv(variable, f"-----BEGIN CERTIFICATE-----value_of_{name}-----END CERTIFICATE-----")
    files = build_credentials("rest:https://web@backup.example.org/web", "password", None)
    mail = read_alert_mail_settings(Settings({"site_mail_relay": "mail.example.org:587", "alert_mail_user": "alerts"}))
    used = "".join([*files.values(), mail.relay.password])
    assert [name for _, name in list_released("credential") if f"value_of_{name}" not in used] == []


def test_status_of_an_unhealthy_cluster_exits_1_and_writes_the_json_fields_of_earlier_versions(project: Path) -> None:
    """run/test_real_command_line.py covers exit code 0."""
    (project / "config.py").write_text(SILENT_NODES_CONFIG)
    run = ended(Run(project, project, "inventory.py", "tasks/status.py", "--data", f"report={project}/status.json"))
    assert run.code == 1, run.out + run.err
    report = json.loads((project / "status.json").read_text())
    mismatches = []
    for path, kind in list_released("report"):
        value: Any = report
        for key in path.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        mismatches += [] if type(value).__name__ == kind else [f"{path}: {value!r}"]
    assert mismatches == []
