"""Remove fixed costs that a sequence would pay hundreds of times, and that have no effect on the data."""

import math
from collections.abc import Callable
from functools import partial
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from tests.sequence.repository import Repository
from webha_node.backup import repository, scratch_database, staging
from webha_node.sql import database
from webha_node.system import commands, sql

_CLIENT = sql.PersistentConnection(lifetime=math.inf)


def read_database(statements: str) -> str:
    """Run statements that change no data in a client that stays connected."""
    result = _CLIENT.query(statements, seconds=120)
    assert result.returncode == 0, result.stderr
    return result.stdout


def reuse_database_client(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start a client only for statements that may change data, because they depend on the session's state."""

    def run(run_in_new_client: Callable[[str], str], statements: str) -> str:
        is_query = statements.startswith(("SELECT ", "SHOW ", "SET GLOBAL ", "SET SESSION wsrep_sync_wait"))
        depends_on_charset = " COLLATE " in statements
        return read_database(statements) if is_query and not depends_on_charset else run_in_new_client(statements)

    monkeypatch.setattr(database, "run_sql", partial(run, database.run_sql))
    monkeypatch.setattr(staging, "run_query", partial(run, staging.run_query))


def reuse_empty_data_directory(monkeypatch: pytest.MonkeyPatch, template: Path) -> None:
    """Run mariadb-install-db for the first scratch server only, and give the others a copy of its result."""

    def run(*command: str, **options: float) -> CompletedProcess[str]:
        if "mariadb-install-db" not in command:
            return commands.run(*command, **options)
        data = next(word.removeprefix("--datadir=") for word in command if word.startswith("--datadir="))
        if template.exists():
            commands.run("cp", "-a", str(template), data, **options).check_returncode()
        else:
            commands.run(*command, **options).check_returncode()
            commands.run("cp", "-a", data, str(template), **options).check_returncode()
        return CompletedProcess(command, 0)

    monkeypatch.setattr(scratch_database, "run", run)


def skip_restic_locks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Restore without a repository lock, for which restic sleeps 0.2 s. Only one restic runs at a time here."""
    run_restic = repository.run_restic

    def run_without_lock(*arguments: str, **options: float) -> str:
        return run_restic(*arguments, *(["--no-lock"] if arguments[0] == "restore" else []), **options)

    monkeypatch.setattr(repository, "run_restic", run_without_lock)
    monkeypatch.setattr(repository, "_LOW_PRIORITY_PREFIX", ())


def reuse_snapshot_listings(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run ``restic snapshots`` again only if the snapshot files differ. Their names are their checksums."""
    listings: dict[tuple[object, ...], str] = {}

    def add_cache(run_restic: Callable[..., str]) -> Callable[..., str]:
        def run(*arguments: object, **options: float) -> str:
            if "snapshots" not in arguments:
                return run_restic(*arguments, **options)
            folder = Path(repository.read_environment()["RESTIC_REPOSITORY"], "snapshots")
            key = (*arguments, frozenset(folder.iterdir()))
            if key not in listings:
                listings[key] = run_restic(*arguments, **options)
            return listings[key]

        return run

    for owner in (repository, Repository):
        monkeypatch.setattr(owner, "run_restic", add_cache(owner.run_restic))
