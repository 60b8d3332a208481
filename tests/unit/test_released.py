"""The public names of released versions keep working. released/ lists them, one per line.

A renamed operation, fact, argument or setting stays as an alias. Leave a line out only where a release that says so
breaks it.
"""

import inspect
import json
import runpy
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from webha.cli.commands import cli

from .lock.control import Run, ended
from .prepared import prepare
from .stubs import NAMES, ROOT

LISTS = sorted(Path(__file__).with_name("released").glob("*.txt"))
LINES = [line for path in LISTS for line in path.read_text().splitlines()]
# Nodes that take every login and answer nothing.
SILENT = """
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import CommandOutput

SSHConnector.connect = lambda self: None
SSHConnector.run_shell_command = lambda self, command, **arguments: (False, CommandOutput([]))
"""


pytestmark = pytest.mark.filterwarnings("ignore:webha.* is deprecated since")


def offered(kind: str) -> Iterator[list[str]]:
    """Return the words of every line of this kind, without the kind."""
    return (line.split()[1:] for line in LINES if line.startswith(f"{kind} "))


def values(kind: str) -> dict[str, Any]:
    """Return name to value of the lines that have a value in JSON."""
    return {line.split()[1]: json.loads(line.split(maxsplit=2)[2]) for line in LINES if line.startswith(f"{kind} ")}


@pytest.fixture
def own(tmp_path: Path) -> Path:
    """A folder that ``webha init`` made."""
    assert CliRunner().invoke(cli, ["init", str(tmp_path / "own")]).exit_code == 0
    return tmp_path / "own"


def takes(kind: str, module: str, name: str, arguments: list[str]) -> str | None:
    """Say what is gone of an operation, a fact or a function."""
    try:
        found = getattr(import_module(module), name)
        asked = getattr(found, "command", found) if kind == "fact" else inspect.unwrap(found)
        inspect.signature(asked).bind_partial(**dict.fromkeys(arguments))
    except (ImportError, AttributeError, TypeError) as error:
        return f"{kind} {module}.{name}: {error}"
    return None


@pytest.mark.parametrize("kind", ["operation", "fact", "function"])
def test_released_operations_facts_and_functions_still_accept_their_arguments(kind: str) -> None:
    gone = [takes(kind, module, name, arguments) for module, name, *arguments in offered(kind)]
    assert gone
    assert [one for one in gone if one] == []


def test_released_settings_still_accept_their_old_values() -> None:
    assert prepare("tasks/hosts.py", **values("setting")).operations


def test_released_task_options_are_still_accepted() -> None:
    assert prepare("tasks/hosts.py", **values("data")).operations


def test_released_task_files_still_exist() -> None:
    assert [name for (name,) in offered("task") if not (ROOT / "tasks" / name).is_file()] == []


def test_released_cli_commands_still_accept_their_options() -> None:
    released = list(offered("cli"))
    assert released
    for name, *options in released:
        assert set(options) <= {option for parameter in cli.commands[name].params for option in parameter.opts}, name


def test_webha_init_still_creates_the_files_of_earlier_releases(own: Path) -> None:
    ((_, *files),) = offered("command")
    assert [name for name in files if not (own / name).is_file()] == []


def test_project_folder_from_an_earlier_release_still_deploys(own: Path) -> None:
    """Its deploy.py names fewer steps than today's, its data are those that the release had."""
    ((name, *steps),) = offered("default")
    includes = "\n".join(f'local.include("tasks/{step}.py")' for step in steps)
    (own / name).write_text(f"from pyinfra import local\n\n{includes}\n")
    settings = "".join(f"{key} = {value!r}\n" for key, value in values("setting").items())
    (own / "group_data/all.py").write_text(settings)
    plan = prepare(name, root=own)
    assert {name.split(":")[0] for name in plan.operations} >= {
        "Hosts",
        "Galera",
        "Apache",
        "Cluster",
        "Gluster",
        "VIP",
    }


def test_galera_uses_the_inventory_address_instead_of_the_ssh_hostname(own: Path) -> None:
    """The two fields of the inventory that are this package's: ``address`` and, where there is none,
    ``ssh_hostname``.
    """
    nodes = [
        (name, {"ssh_hostname": f"10.9.9.{number}", "address": f"10.0.0.13{number}"})
        for number, name in enumerate(NAMES)
    ]
    (own / "inventory.py").write_text(f"nodes = {nodes}\n")
    plan = prepare("tasks/galera.py", root=own)
    written = "".join(text for _, name, _, text in plan.rendered if name == "galera/galera.cnf.j2")
    assert "gcomm://10.0.0.130,10.0.0.131,10.0.0.132" in written
    assert "10.9.9" not in written


def test_released_environment_variables_still_set_the_ssh_login(monkeypatch: pytest.MonkeyPatch) -> None:
    for variable, _ in offered("login"):
        monkeypatch.setenv(variable, f"of {variable}")
    nodes = runpy.run_path(str(ROOT / "inventory.py"))["nodes"]
    for variable, field in offered("login"):
        assert {data[field] for _, data in nodes} == {f"of {variable}"}


def test_released_environment_variable_still_sets_the_drupal_archive(monkeypatch: pytest.MonkeyPatch) -> None:
    ((variable, setting),) = offered("archive")
    monkeypatch.setenv(variable, "/srv/drupal.tar.gz")
    assert runpy.run_path(str(ROOT / "group_data/all.py"))[setting] == "/srv/drupal.tar.gz"


def test_secret_from_an_environment_variable_is_not_written_to_the_secrets_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for variable, _ in offered("secret"):
        monkeypatch.setenv(variable, "a secret")
    prepare("tasks/drupal.py")
    prepare("tasks/backups.py", backup_target="/srv/points", backup_second_password=True)
    assert [name for _, name in offered("secret") if (tmp_path / "secrets" / name).exists()] == []


def test_status_of_an_unhealthy_cluster_exits_1_and_writes_the_released_report_fields(own: Path) -> None:
    """With 0 where all is: run/test_real_command_line.py."""
    (own / "config.py").write_text(SILENT)
    run = ended(Run(own, own, "inventory.py", "tasks/status.py", "--data", f"report={own}/status.json"))
    assert run.code == 1, run.out + run.err
    report = json.loads((own / "status.json").read_text())
    wrong = []
    for path, kind in offered("report"):
        found: Any = report
        for key in path.split("."):
            found = found.get(key) if isinstance(found, dict) else None
        wrong += [] if type(found).__name__ == kind else [f"{path}: {found!r}"]
    assert wrong == []
