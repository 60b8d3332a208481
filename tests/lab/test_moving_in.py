"""The steps of docs/moving-in.md on a cluster with one site. The tests build on each other."""

import gzip
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.layout import GATEWAY
from tests.lab import nodes
from tests.lab.alert_recipients import AlertRecipients
from tests.lab.nodes import AS_SITE, DOCROOT, converge, expect_refusal, on
from tests.receivers import MAIL, WEB

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
UPLOADS = f"{DOCROOT}/sites/default/files"
SETTINGS = ("--data", "backup_target=/srv/share/moving-in", "--data", f"site_mail_relay={GATEWAY}:{MAIL}")
QUIET = (*SETTINGS, "--data", "site_quiet=True")
CALL_OUT = f"""{AS_SITE} php -r 'mail("a@example.org", "renewal", "text");
echo @file_get_contents("http://{GATEWAY}:{WEB}/webhook") ? "called" : "blocked";'"""


@pytest.fixture(scope="module")
def recipients(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AlertRecipients]:
    receivers = AlertRecipients(tmp_path_factory.mktemp("recipients") / "messages")
    yield receivers
    receivers.leave()


@pytest.fixture(scope="module")
def copy(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The owner's copy of the old site, whose dump has one more table than the cluster's site."""
    folder = tmp_path_factory.mktemp("move")
    (folder / "uploads/2026").mkdir(parents=True)
    for name in ("same", "changed", "deleted"):
        (folder / f"uploads/2026/{name}.txt").write_text("first")
    dump = "CREATE TABLE `orders` (id INT KEY);\nINSERT INTO `orders` VALUES (1);\n"
    (folder / "site.sql.gz").write_bytes(gzip.compress(f"{dump}{on('nodoha', 'mariadb-dump drupal')}\n".encode()))
    return folder


def build_import(copy: Path, dump: str = "site.sql.gz") -> tuple[str, ...]:
    options = ("replace=True", "confirm=hacloud", f"database={copy / dump}", f"files={copy / 'uploads'}")
    return "tasks/import_site.py", *(word for option in options for word in ("--data", option))


def read_site() -> list[str]:
    script = f"mariadb -Ne 'SELECT id FROM drupal.orders'; cd {UPLOADS}/2026 && grep -H . *"
    return on(nodes.find_active_node(), script).split()


def test_quiet_site_serves_pages_but_runs_no_cron_and_reaches_no_server(recipients: AlertRecipients) -> None:
    on("nodoha", "rm -rf /srv/share/moving-in; mkdir /srv/share/moving-in")
    converge("deploy.py", *QUIET)
    assert set(nodes.everywhere(CALL_OUT).values()) == {"blocked"}
    assert not recipients.got("mail")
    assert "mail discarded: renewal" in on("nodoha", "journalctl -t webha-quiet@main")
    run_cron = "systemctl start webha-cron; systemctl show -P ConditionResult webha-cron"
    assert on(nodes.find_active_node(), run_cron) == "no"
    assert "the site main is quiet" in nodes.pyinfra("tasks/status.py", *QUIET).text
    assert converge("deploy.py", *QUIET).converged


def test_repeated_import_replaces_the_installed_site_and_then_the_rehearsal(copy: Path) -> None:
    converge(*build_import(copy))
    on(nodes.find_active_node(), f"mariadb -e 'INSERT INTO drupal.orders VALUES (2)'; echo x > {UPLOADS}/2026/trial")
    (copy / "uploads/2026/changed.txt").write_text("later")
    (copy / "uploads/2026/deleted.txt").unlink()
    output = converge(*build_import(copy)).text
    assert "uploads: 0 added, 1 replaced" in output
    assert "To undo the import" in output
    assert read_site() == ["1", "changed.txt:later", "same.txt:first"]
    nodes.wait_for_healthy_cluster()


def test_dump_that_mariadb_rejects_leaves_the_site_closed_until_the_printed_undo(copy: Path) -> None:
    before = read_site()
    (copy / "bad.sql").write_text("CREATE TABLE `key_value` (id INT KEY);\nINSERT INTO `missing` VALUES (1);\n")
    output = expect_refusal(*build_import(copy, "bad.sql"))
    # The page cache turns the first 503 for a URL into a redirect to that URL (decision 0030).
    curl = ("curl", "-sL", "--max-redirs", "1", "-o", "/dev/null", "-w", "%{http_code}")
    assert nodes.lab("run", *curl, f"http://{nodes.VIP}/?new") == "503"
    point = output.partition("saved as the restore point ")[2].split()[0]
    converge("tasks/restore.py", *QUIET, "--data", f'point="{point}"', "--data", "confirm=hacloud")
    assert read_site() == before
    nodes.wait_for_healthy_cluster()


def test_live_site_reaches_other_servers_and_is_not_replaced_by_the_same_command(
    copy: Path, recipients: AlertRecipients
) -> None:
    converge("deploy.py", *SETTINGS, "--data", "site_quiet=False")
    assert on("nodoha", CALL_OUT) == "called"
    assert [mail["subject"] for mail in recipients.got("mail")] == ["renewal"]
    assert not on("nodoha", "nft list tables | grep quiet || :")
    assert "the site is live" in expect_refusal(*build_import(copy))
