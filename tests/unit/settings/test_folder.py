"""A project folder made by ``webha init`` runs the same deploy as the repository."""

import re
import runpy
import subprocess
import sys

import pytest

from webha.settings import folder
from webha.settings.schema import Settings

from ..prepared import get_cached_plan, prepare
from ..stubs import ROOT

PLACEHOLDERS = {
    "domain": "cluster.internal",
    "server_name": "www.example.org",
    "floating_ip": None,
}


@pytest.fixture
def project(tmp_path):
    folder.create_project_folder(tmp_path / "own")
    return tmp_path / "own"


def test_webha_init_writes_only_the_site_specific_settings_with_placeholders(project):
    data = runpy.run_path(str(project / "group_data/all.py"))
    assert "drupal_" not in (project / "group_data/all.py").read_text()
    assert {key for key in data if not key.startswith("_")} == set(folder.INITIAL_SETTINGS)
    assert {key: data[key] for key in folder.INITIAL_SETTINGS if data[key] != getattr(Settings, key)} == PLACEHOLDERS
    assert "gonzalonazareno" not in (project / "group_data/all.py").read_text()
    assert "/secrets/" in (project / ".gitignore").read_text()


def test_webha_init_writes_a_short_wrapper_for_every_task(project):
    names = sorted(path.name for path in (ROOT / "tasks").glob("*.py"))
    assert sorted(path.name for path in (project / "tasks").iterdir()) == names
    after_docstrings = [(project / "tasks" / name).read_text().split('"""', 2)[2] for name in names]
    assert max(len(text.splitlines()) for text in after_docstrings) == 5


@pytest.mark.parametrize("file", ["deploy.py", "tasks/galera.py", "tasks/vip.py"])
def test_deploy_from_a_webha_init_folder_plans_the_same_operations_and_files_as_from_a_git_checkout(project, file):
    repository_plan, project_plan = get_cached_plan(file, **PLACEHOLDERS), prepare(file, root=project)
    assert repository_plan.operations
    assert (project_plan.operations, project_plan.hosts) == (repository_plan.operations, repository_plan.hosts)
    texts = [
        sorted((host, name, text) for host, name, _, text in plan.rendered) for plan in (repository_plan, project_plan)
    ]
    assert texts[0] == texts[1]


def test_webha_init_copies_every_doc_page_that_messages_and_links_refer_to(project):
    sources = [*(ROOT / "tasks").glob("*.py"), *(ROOT / "src/webha").rglob("*.py"), *(ROOT / "src/webha").rglob("*.sh")]
    referenced = {name for path in sources for name in re.findall(r"docs/[a-z-]+\.md", path.read_text())}
    assert [name for name in sorted(referenced) if not (project / name).exists()] == []
    for page in (project / "CHANGELOG.md", *(project / "docs").iterdir()):
        links = [link for link in re.findall(r"\]\(([^)#\s]+)", page.read_text()) if "://" not in link]
        assert [link for link in links if not (page.parent / link).exists()] == []
    assert "the Python API (docs/api.md in the package's repository)" in (project / "docs/command-line.md").read_text()


def test_documented_secret_alert_url_works_with_and_without_its_file(project, monkeypatch):
    (example,) = re.findall(r"```python\n(from os.path .*?)```", (ROOT / "docs/alerts.md").read_text(), re.DOTALL)
    with (project / "group_data/all.py").open("a") as file:
        file.write(example)
    monkeypatch.chdir(project)
    assert prepare("tasks/hosts.py", root=project).operations
    (project / "secrets").mkdir(exist_ok=True)
    (project / "secrets/alert_url").write_text("https://chat.example.org/hook\n")
    assert runpy.run_path("group_data/all.py")["alert_url"] == "https://chat.example.org/hook"


def test_setting_in_the_project_folder_overrides_the_package_default(project):
    with (project / "group_data/all.py").open("a") as file:
        file.write("corosync_port = 5999\n")
    plan = prepare("tasks/cluster.py", root=project)
    (text,) = {text for _, name, _, text in plan.rendered if name == "cluster/corosync.conf.j2"}
    assert "mcastport: 5999" in text


def test_custom_operation_can_read_a_default_setting_from_host_data(project):
    (project / "ours.py").write_text(
        "from pyinfra import host, local\nfrom pyinfra.operations import files\n\n"
        'local.include("tasks/hosts.py")\n'
        'files.directory(name=f"Ours in {host.data.site_mount_point}", path="/srv/ours")\n'
    )
    assert prepare("ours.py", root=project).operations[-1] == f"Ours in {Settings.site_mount_point}"


def test_webha_init_does_not_overwrite_an_existing_project_folder(project):
    (project / "inventory.py").write_text("mine")
    with pytest.raises(FileExistsError, match=r"has inventory\.py, .* nothing was written"):
        folder.create_project_folder(project)
    assert (project / "inventory.py").read_text() == "mine"


def test_webha_init_prints_the_next_step_and_refuses_a_second_run(tmp_path):
    arguments = ["init", str(tmp_path / "x")]
    first = subprocess.run([sys.executable, "-m", "webha", *arguments], capture_output=True, text=True, check=False)
    assert first.returncode == 0
    assert "webha deploy" in first.stdout
    second = subprocess.run([sys.executable, "-m", "webha", *arguments], capture_output=True, text=True, check=False)
    assert second.returncode == 1
    assert "nothing was written" in second.stderr
