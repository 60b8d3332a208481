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
def test_what_other_peoples_deploys_import_is_there_with_its_arguments(kind: str) -> None:
    gone = [takes(kind, module, name, arguments) for module, name, *arguments in offered(kind)]
    assert gone
    assert [one for one in gone if one] == []


def test_every_setting_is_known_by_its_name_and_takes_its_value_of_then() -> None:
    assert prepare("tasks/hosts.py", **values("setting")).operations


def test_every_word_for_a_task_is_known() -> None:
    assert prepare("tasks/hosts.py", **values("data")).operations


def test_every_task_is_there() -> None:
    assert [name for (name,) in offered("task") if not (ROOT / "tasks" / name).is_file()] == []


def test_every_command_accepts_its_options() -> None:
    released = list(offered("cli"))
    assert released
    for name, *options in released:
        assert set(options) <= {option for parameter in cli.commands[name].params for option in parameter.opts}, name


def test_the_command_makes_a_folder_with_these_files(own: Path) -> None:
    ((_, *files),) = offered("command")
    assert [name for name in files if not (own / name).is_file()] == []


def test_a_folder_of_then_is_deployed(own: Path) -> None:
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


def test_the_address_of_a_node_is_another_one_than_that_of_its_login(own: Path) -> None:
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


def test_variables_say_how_to_log_in(monkeypatch: pytest.MonkeyPatch) -> None:
    for variable, _ in offered("login"):
        monkeypatch.setenv(variable, f"of {variable}")
    nodes = runpy.run_path(str(ROOT / "inventory.py"))["nodes"]
    for variable, field in offered("login"):
        assert {data[field] for _, data in nodes} == {f"of {variable}"}


def test_a_variable_names_the_sites_archive(monkeypatch: pytest.MonkeyPatch) -> None:
    ((variable, setting),) = offered("archive")
    monkeypatch.setenv(variable, "/srv/drupal.tar.gz")
    assert runpy.run_path(str(ROOT / "group_data/all.py"))[setting] == "/srv/drupal.tar.gz"


def test_a_secret_of_a_variable_is_not_made(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for variable, _ in offered("secret"):
        monkeypatch.setenv(variable, "a secret")
    prepare("tasks/drupal.py")
    prepare("tasks/backups.py", backup_target="/srv/points", backup_second_password=True)
    assert [name for _, name in offered("secret") if (tmp_path / "secrets" / name).exists()] == []


def test_the_status_ends_with_1_where_not_all_is_healthy_and_writes_its_report(own: Path) -> None:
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
