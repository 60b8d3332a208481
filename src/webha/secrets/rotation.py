"""Staged rotation of keys, certificates and passwords.

Each stage reaches all nodes before the next one begins, and an interrupted rotation can be resumed.

A stage is a subdirectory of secrets/ with the files that secrets/ will hold afterwards. They are generated while the
run is prepared, and the stage's tasks deploy them. Once all nodes have them, they replace the files in secrets/. A
deploy after an interrupted rotation returns the nodes to the last stage that all of them had, which they still trust.
"""

import shutil
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from pyinfra.api.command import PyinfraCommand

from webha.ground.inventory import Node, certified_for
from webha.run.across import run_or_refuse
from webha.run.looks import operation
from webha.secrets import certificates, credentials, keys
from webha.settings.schema import Settings

PARTS = ("certificates", "ca", "corosync", "database")
_STAGES = "rotation"
_made: dict[str, list["Stage"]] = {}  # planned once per run, as the deploy file is loaded for every node


@dataclass(frozen=True)
class Stage:
    """One stage of a rotation: a directory with the new secrets, and the tasks that deploy them."""

    folder: Path
    steps: tuple[str, ...]


def asked(part: str | None) -> str:
    """Validate and return ``part``, the kind of secret to rotate.

    Raise ValueError if it is missing or unknown, or if that secret comes from an environment variable.
    """
    if part not in PARTS:
        raise ValueError(f"say what to rotate with --data part=, one of {', '.join(PARTS)}")
    if part == "database" and credentials.of_environment("drupal_db_password"):
        raise ValueError(
            "the site's database password comes from WEBHA_DRUPAL_DB_PASSWORD: set a new one there and run tasks/drupal.py, which "
            "keeps the old one valid until every node has the new one"
        )
    return part


def signed(nodes: Iterable[Node], settings: Settings) -> None:
    """Generate the keys, certificates and database password that are needed but do not exist yet."""
    if settings.galera_tls or settings.gluster_tls:
        for node in nodes:
            keys.node(node, settings.cluster_name)
    if settings.https == "self-signed":
        keys.site(
            settings.https, settings.cluster_name, certified_for(settings.server_name, settings.vip, settings.floating_ip), None, None
        )
    credentials.secret("drupal_db_password")


def _steps(part: str, settings: Settings, *, pairs: bool) -> tuple[str, ...]:
    """Return the names of the tasks that deploy the rotated secrets.

    ``certificates_change`` is False if only the list of trusted CAs changes, which does not affect Apache.
    """
    if part == "database":
        return ("drupal",)
    used = {"galera": settings.galera_tls, "apache": settings.https == "self-signed", "gluster": settings.gluster_tls}
    if not any(used.values()):
        raise ValueError("galera_tls and gluster_tls are False and https is not self-signed: no certificate is in use")
    return tuple(name for name, is_used in used.items() if is_used and (pairs or name != "apache"))


@contextmanager
def staged(stage: Path) -> Iterator[None]:
    """Read keys and secrets from the ``stage`` directory for the duration of the ``with`` block."""
    token = credentials.STAGE.set(stage)
    try:
        yield
    finally:
        credentials.STAGE.reset(token)


def stages(part: str, nodes: Iterable[Node], settings: Settings) -> list[Stage]:
    """Create and return the stages of a rotation. All nodes of a run get the same stages.

    With ``part="certificates"``, the current CA issues new certificates. With ``"ca"``, the next CA is first trusted,
    then signs, and finally the former CA is no longer trusted; an unfinished CA rotation is resumed. With
    ``"database"``, the site's database password is replaced.
    """
    if part in _made:
        return _made[part]
    node_list, base = list(nodes), keys.SECRETS
    root = base / _STAGES
    if root.exists():
        shutil.rmtree(root)
    signed(node_list, settings)
    prepared: list[Stage] = []
    previous_directory = base
    for number, change in enumerate(_plan(part, base, settings.cluster_name), 1):
        steps = _steps(part, settings, pairs=change in (_without_pairs, _next_signs))
        stage = root / str(number)
        stage.mkdir(parents=True, mode=0o700)
        for path in previous_directory.iterdir():
            if path.is_file() and not path.name.startswith("."):
                shutil.copy2(path, stage / path.name)
        change(stage)
        with staged(stage):
            signed(node_list, settings)
        prepared.append(Stage(stage, steps))
        previous_directory = stage
    _made[part] = prepared
    return prepared


def _plan(part: str, base: Path, cluster: str) -> tuple[Callable[[Path], None], ...]:
    if part == "certificates":
        return (_without_pairs,)
    if part == "database":
        return (_new_password,)
    if (base / keys.FORMER).exists() and not _adopted_in_part(base):
        return (_former_gone,)
    if (base / keys.FORMER).exists():
        return (_next_signs, _former_gone)
    return (lambda stage: _next_trusted(stage, cluster), _next_signs, _former_gone)


@operation()
def adopted(stage: Path) -> Generator[PyinfraCommand, None, None]:
    """Replace the files in secrets/ with those of a rotation stage that all nodes have received.

    This operation is not idempotent: it always acts. Run it for one node only.

    + stage: the stage's directory on the control machine

    Example::

        commit_stage(stage=Path("secrets/rotation/1"))
    """
    yield from run_or_refuse(
        lambda: adopt(stage, keys.SECRETS), f"cannot move {stage} into {keys.SECRETS}: {{}}; run this again".format
    )


def adopt(stage: Path, base: Path) -> None:
    """Move the files of ``stage`` into ``base`` and delete the stage's directory.

    The next and former CA files are removed from ``base`` last, if the stage no longer has them.
    """
    stage_files = {path.name for path in stage.iterdir()}
    for name in sorted(stage_files):
        credentials.replace(name, (stage / name).read_text(), base)
    for path in base.iterdir():
        if path.is_file() and path.name not in stage_files and path.name in (keys.NEXT, keys.FORMER):
            path.unlink()
    shutil.rmtree(stage)
    if not any(stage.parent.iterdir()):
        stage.parent.rmdir()


def _adopted_in_part(base: Path) -> bool:
    """Return True if a run stopped after saving the former CA but before installing the next one."""
    return (base / keys.FORMER).read_text() == certificates.public((base / keys.AUTHORITY).read_text())


def _without_pairs(stage: Path) -> None:
    for path in [*stage.glob("node-*.pem"), stage / keys.SITE]:
        path.unlink(missing_ok=True)


def _new_password(stage: Path) -> None:
    (stage / "drupal_db_password").unlink(missing_ok=True)


def _next_trusted(stage: Path, cluster: str) -> None:
    if not (stage / keys.NEXT).exists():
        credentials.kept(keys.NEXT, lambda: certificates.authority(cluster, datetime.now(UTC)), stage)


def _next_signs(stage: Path) -> None:
    former = certificates.public((stage / keys.AUTHORITY).read_text())
    credentials.replace(keys.FORMER, former, stage)
    (stage / keys.NEXT).replace(stage / keys.AUTHORITY)
    _without_pairs(stage)


def _former_gone(stage: Path) -> None:
    (stage / keys.FORMER).unlink()
    (stage / keys.NEXT).unlink(missing_ok=True)  # left over from a partly committed stage
