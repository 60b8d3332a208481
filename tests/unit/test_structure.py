"""Rules for the structure of the source code."""

import ast
import re
import subprocess
from graphlib import TopologicalSorter

import pytest

from .stubs import ROOT

PURE = (
    "state",
    "decisions",
    "safety",
    "datadir",
    "recovery",
    "components",
    "durability",
    "release",
    "cib",
    "references",
    "conflicts",
    "admin_overrides",
    "probe",
    "conversions",
    "verdict",
    "inventory",
    "ports",
    "failover",
    "credentials",
    "corosync_conf",
)


def listed():
    done = subprocess.run(
        ["git", "-C", ROOT, "ls-files", "--cached", "--others", "--exclude-standard"],
        capture_output=True,
        text=True,
        check=True,
    )
    return [ROOT / name for name in done.stdout.splitlines() if (ROOT / name).is_file()]


@pytest.mark.parametrize("name", ["utils", "util", "helpers", "misc"])
def test_no_module_or_folder_is_named_utils_helpers_or_misc(name):
    assert [path for path in listed() if path.stem == name or name in path.relative_to(ROOT).parts[:-1]] == []


def test_modules_with_pure_decision_logic_do_not_import_pyinfra():
    rooms = [
        path
        for path in (ROOT / "src/webha").rglob("*.py")
        if path.stem in PURE or path.parent.name in ("cloud", "formats")
    ]
    rooms = [path for path in rooms if path.stem not in ("facts", "operations")]
    assert len(rooms) > 20
    for path in rooms:
        assert "pyinfra" not in {
            word.split(".")[0]
            for line in path.read_text().splitlines()
            if line.startswith(("import ", "from "))
            for word in line.split()[1:2]
        }, path


FLOORS = ("ground", "formats", "lock", "settings", "run", "secrets", "machine", "layers", "above", "steps")
ABOVE = ("cli", "console", "deployment", "programs", "recover", "replace", "reset", "status")


def floor(package):
    return FLOORS.index(package if package in FLOORS else "above" if package in ABOVE else "layers")


def test_no_package_imports_a_higher_level_package_or_the_operations_of_a_sibling_package():
    """The ground knows nobody; what two layers need goes down a floor."""
    wrong = []
    for path in (ROOT / "src/webha").glob("*/**/*.py"):
        own = path.relative_to(ROOT / "src/webha").parts[0]
        for found in re.finditer(r"^from webha\.(\w+)(?:\.(\w+))? import (.+)$", path.read_text(), re.MULTILINE):
            package, module, names = found.groups()
            others = package != own and floor(package) == floor(own) and "operations" in (module, *names.split(", "))
            if floor(package) > floor(own) or others:
                wrong.append(f"{own}/{path.name}: {found[0]}")
    assert wrong == []


@pytest.mark.parametrize("package", ["webha/gluster", "webha_node/gluster", "webha_node/sql", "webha_node/web"])
def test_gluster_sql_and_web_server_python_packages_do_not_import_the_site_package(package):
    imports = [name for path in (ROOT / "src" / package).rglob("*.py") for name in list_imports(path)]
    assert imports
    assert [name for name in imports if name.startswith(("webha.site.", "webha_node.site."))] == []


PACKAGES = sorted(".".join(path.parent.relative_to(ROOT / "src").parts) for path in ROOT.glob("src/**/__init__.py"))


def list_imports(path):
    """Return the dotted names that a file imports, with the imported name as the last part."""
    nodes = list(ast.walk(ast.parse(path.read_text())))
    return [f"{node.module}.{alias.name}" for node in nodes if isinstance(node, ast.ImportFrom) for alias in node.names]


@pytest.mark.parametrize("package", PACKAGES)
def test_modules_and_subpackages_of_a_package_have_no_circular_imports(package):
    folder, graph = ROOT / "src" / package.replace(".", "/"), {}
    for path in folder.rglob("*.py"):
        entry = path.relative_to(folder).parts[0].removesuffix(".py")
        inside = [name.removeprefix(f"{package}.") for name in list_imports(path) if name.startswith(f"{package}.")]
        graph.setdefault(entry, set()).update({name.partition(".")[0] for name in inside} - {entry})
    graph.pop("deploys", None)  # each layer's deploy() runs its task, which may import any layer
    assert "." in package or any(graph.values())
    TopologicalSorter(graph).prepare()  # raises CycleError


def test_only_the_settings_package_reads_the_raw_drupal_and_site_settings():
    """All other code reads ``Settings.site`` or ``Settings.volume_mount``."""
    paths = [*(ROOT / "src").rglob("*.py"), *(ROOT / "tasks").glob("*.py")]
    site_setting = re.compile(r"\b(?:data|settings(?:\(\))?)\.(?:drupal_\w+|site_(?:source|code|keep)|app)\b")
    readers = {path.parent.name for path in paths if site_setting.search(path.read_text())}
    assert readers == {"settings"}


def test_only_the_run_package_and_the_entry_point_import_gevent_or_paramiko():
    source = ROOT / "src/webha"
    importers = [
        path.relative_to(source).as_posix()
        for path in source.rglob("*.py")
        if re.search(r"^\s*(lazy )?(import|from) (gevent|paramiko)\b", path.read_text(), re.MULTILINE)
    ]
    assert [name for name in importers if not name.startswith("run/")] == ["cli/runner.py"]
