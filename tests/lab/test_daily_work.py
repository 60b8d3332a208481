"""Deploys from git, commands after an update, and webha drush, sql, ssh and logs, on real nodes."""

import json
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from lab import access, network, topology
from lab.patience import scale_timeout
from tests.lab import nodes, standin
from tests.lab.nodes import ADDRESSES, converge, everywhere, expect_refusal, on, page, wait_until
from tests.unit.site.source.test_git import Repository
from webha_node.site.layout import LOCAL_RELEASES_DIR

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]
READ_MARK = "mariadb -N -B -e \"SELECT value FROM drupal.state WHERE name='mark'\""


def start_webha(command: str, *arguments: str) -> subprocess.Popen[str]:
    words = (sys.executable, "-P", "-m", "webha", command, *topology.list_data_arguments(), *arguments)
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    return subprocess.Popen(
        network.build_hub_command(*words), cwd=nodes.ROOT, env=access.build_environment(), text=True, **pipes
    )


def run_webha(*arguments: str, stdin: str = "") -> tuple[int, str, str]:
    process = start_webha(*arguments)
    output, errors = process.communicate(stdin, scale_timeout(60))
    assert "Traceback" not in errors
    return process.returncode, output, errors


def find_passive_node() -> str:
    return next(name for name in ADDRESSES if name != nodes.find_active_node())


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    """A git repository with the stand-in's code."""
    if "Stand-in" not in page():
        pytest.skip("the releases here are the stand-in's, and the site is a real one")
    result = Repository(tmp_path / "site")
    drush = {"vendor/bin/drush.php": standin.DRUSH}
    with tarfile.open(standin.write(tmp_path / "site.tar", "7.0.0", more=drush)) as archive:
        for member in filter(tarfile.TarInfo.isfile, archive):
            path = result.path / member.name.partition("/")[2]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(archive.extractfile(member).read())
    return result


def push(repository: Repository, text: str) -> str:
    (repository.path / "robots.txt").write_text(text)
    repository.git("add", "-A")
    repository.git("commit", "-m", text)
    return repository.git("rev-parse", "HEAD")


def assert_nodes_serve(text: str) -> None:
    assert everywhere(f"cat {LOCAL_RELEASES_DIR}/www/robots.txt") == dict.fromkeys(ADDRESSES, text)


def build_mark_option(value: str, *more: str) -> tuple[str, str]:
    statement = f"sql -e \"REPLACE INTO state (name, value) VALUES ('mark', '{value}')\""
    return "--data", f"site_database_commands={json.dumps([statement, *more])}"


@pytest.mark.core
@pytest.mark.spoils
def test_update_deploys_a_git_commit_as_a_difference_and_a_failed_database_command_rolls_it_back(
    repository: Repository,
) -> None:
    source = ("--data", f"site_source={repository.path.as_uri()}")
    push(repository, "base")
    converge("tasks/site.py", *source)  # it differs so much from the small stand-in that it is stored in full
    commit = push(repository, "first")
    converge("tasks/site.py", *source, *build_mark_option("1"))
    assert f"commit {commit}" in nodes.pyinfra("tasks/status.py").text
    assert converge("tasks/site.py", *source).converged
    links = everywhere(f"stat -L -c %h {LOCAL_RELEASES_DIR}/www/index.php")
    assert min(map(int, links.values())) > 1
    push(repository, "second")
    assert "`drush fail` exited with status 3" in expect_refusal(
        "tasks/site.py", *source, *build_mark_option("2", "drush fail")
    )
    assert_nodes_serve("first")
    assert everywhere(READ_MARK) == dict.fromkeys(ADDRESSES, "1")
    exit_code, output, _ = run_webha("drush", "fail", "it's two words")
    assert (exit_code, output.endswith("fail it's two words\n")) == (3, True)


@pytest.mark.spoils
def test_failed_after_command_keeps_the_new_code_and_the_next_update_repeats_it(repository: Repository) -> None:
    source = ("--data", f"site_source={repository.path.as_uri()}")
    push(repository, "third")
    assert "The new release stays active" in expect_refusal(
        "tasks/site.py", *source, "--data", 'site_after_commands=["false"]'
    )
    assert_nodes_serve("third")
    assert "site_after_commands did not all succeed" in nodes.pyinfra("tasks/status.py").text
    assert not converge("tasks/site.py", *source, "--data", 'site_after_commands=["true"]').converged
    assert converge("tasks/site.py", *source, "--data", 'site_after_commands=["false"]').converged


@pytest.mark.spoils
def test_node_with_an_emptied_disk_rebuilds_a_release_that_is_stored_as_a_difference(repository: Repository) -> None:
    for text in ("fourth", "fifth"):
        push(repository, text)
        converge("tasks/site.py", "--data", f"site_source={repository.path.as_uri()}")
    passive = find_passive_node()
    on(passive, f"rm -rf {LOCAL_RELEASES_DIR}")
    wait_until(lambda: on(passive, f"cat {LOCAL_RELEASES_DIR}/www/robots.txt", check=False) == "fifth", 90, "the code")
    nodes.wait_for_healthy_cluster()


@pytest.mark.core
def test_webha_sql_and_ssh_pass_on_arguments_standard_input_and_the_exit_code() -> None:
    query = "SELECT CURRENT_USER(), DATABASE(), @@hostname"
    assert run_webha("sql", "-N", stdin=query) == (0, f"drupal@localhost\tdrupal\t{nodes.find_active_node()}\n", "")
    assert run_webha("sql", "-e", "SELECT * FROM mysql.user")[0] == 1
    assert run_webha("ssh", "nodoha2", "printf", "%s|", "it's", "a $b") == (0, "it's|a $b|", "")
    assert run_webha("ssh", "hostname; cat >&2; exit 7", stdin="in") == (7, f"{nodes.find_active_node()}\n", "in")


def test_program_on_the_node_is_stopped_when_webha_sql_is_terminated() -> None:
    process, active = start_webha("sql", "-e", "SELECT SLEEP(600) AS abandoned"), nodes.find_active_node()
    find_client = "pgrep -u webha-main -f '[A]S abandoned'"
    wait_until(lambda: bool(on(active, find_client, check=False)), 30, "the client to start")
    process.terminate()
    process.communicate(timeout=scale_timeout(30))
    wait_until(lambda: not on(active, find_client, check=False), 30, "the client to end")


@pytest.mark.core
def test_webha_logs_merges_the_nodes_entries_by_time_and_escapes_control_characters() -> None:
    order = ("nodoha3", "nodoha", "nodoha2")
    for name in order:
        line = r"[$(date '+%a %b %d %T.%6N %Y')] [proxy_fcgi:error] merge-test \033[2J\n"
        on(name, f'printf "{line}" >> /var/log/apache2/error.log')
    exit_code, output, _ = run_webha("logs", "php", "cluster", "--since", "1d")
    lines = [line for line in output.splitlines() if "merge-test" in line][-3:]
    assert (exit_code, tuple(line.split()[2] for line in lines)) == (0, order)
    assert all(line.endswith(r"\x1b[2J") for line in lines)
    assert " corosync: " in output
