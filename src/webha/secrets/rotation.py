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

from webha.ground.inventory import Node
from webha.run.current import get_run
from webha.run.fact_cache import operation
from webha.run.remote import run_or_refuse
from webha.secrets import certificates, credentials, keys
from webha.settings.schema import Settings
from webha_node.system.files import sync_folder
from webha_node.system.hints import OptionHint, TaskHint

ROTATABLE_PARTS = ("certificates", "ca", "corosync", "database", "acme")
REVOKE_CA = "revoke-ca"  # for a recovery, and after certificates have expired
_SELF_SIGNED_MODES = ("self-signed", "acme")  # "acme" serves the self-signed certificate until it has its own


@dataclass(frozen=True)
class Stage:
    """One stage of a rotation: a directory with the new secrets, and the tasks that deploy them."""

    folder: Path
    steps: tuple[str, ...]


def validate_rotation_part(
    part: str | None, https: str = "acme", passwords: Iterable[str] = ("drupal_db_password",)
) -> str:
    """Validate and return ``part``, the kind of secret to rotate.

    Raise ValueError if it is missing or unknown, if that secret comes from an environment variable, or if it does not
    exist with this value of the setting ``https``. ``passwords`` are the names of the sites' database passwords.
    """
    if part not in ROTATABLE_PARTS:
        raise ValueError(
            f"no valid part was given: say what to rotate with {OptionHint('part', 'PART')}, one of "
            f"{', '.join(ROTATABLE_PARTS)}"
        )
    if part == "acme" and https != "acme":
        raise ValueError(
            f'https is "{https}", so the nodes order no certificate: use {OptionHint("part", "certificates")} for a '
            "self-signed "
            f"one, or run {TaskHint('apache')} with a new one of your own"
        )
    if part == "database" and (name := next(filter(credentials.get_secret_from_env, passwords), None)):
        raise ValueError(
            f"the site's database password comes from WEBHA_{name.upper()}: set a new one there and run "
            f"{TaskHint('drupal')}, which keeps the old one valid until every node has the new one"
        )
    return part


def generate_missing_secrets(nodes: Iterable[Node], settings: Settings) -> None:
    """Generate the keys, certificates and database password that are needed but do not exist yet."""
    if settings.galera_tls or settings.gluster_tls:
        for node in nodes:
            keys.get_or_issue_node_certificate(node, settings.cluster_name)
    if settings.https in _SELF_SIGNED_MODES:
        keys.build_site_pem(
            settings.https,
            settings.cluster_name,
            settings.certificate_names,
            None,
            None,
        )
    for site in settings.sites:
        credentials.get_or_create_secret(site.get_secret_name("drupal_db_password"))


def _list_affected_tasks(part: str, settings: Settings, *, certificates_change: bool) -> tuple[str, ...]:
    """Return the names of the tasks that deploy the rotated secrets.

    ``certificates_change`` is False if only the list of trusted CAs changes, which does not affect Apache itself.
    """
    if part == "database":
        return ("drupal",)
    has_staging = settings.https == "files" and any(site.staging_of for site in settings.sites)
    used = {
        "galera": settings.galera_tls,
        "apache": settings.https in _SELF_SIGNED_MODES or bool(settings.shared_sites) or has_staging,
        "gluster": settings.gluster_tls,
    }
    if not any(used.values()):
        raise ValueError(
            "galera_tls and gluster_tls are False and https is not self-signed: no certificate is in use that could "
            "be rotated"
        )
    used["apache"] &= certificates_change or bool(settings.shared_sites)
    return tuple(name for name, is_used in used.items() if is_used)


@contextmanager
def use_stage_directory(stage: Path) -> Iterator[None]:
    """Read keys and secrets from the ``stage`` directory for the duration of the ``with`` block."""
    token = credentials.STAGE_DIR.set(stage)
    try:
        yield
    finally:
        credentials.STAGE_DIR.reset(token)


class _PlannedStages(dict[str, list[Stage]]):
    """The stages of each part. They are planned once per run, although the task is loaded for every node."""


def prepare_stages(part: str, nodes: Iterable[Node], settings: Settings) -> list[Stage]:
    """Create and return the stages of a rotation. All nodes of a run get the same stages.

    With ``part="certificates"``, the current CA issues new certificates. With ``"ca"``, the next CA is first trusted,
    then signs, and finally the former CA is no longer trusted; an unfinished CA rotation is resumed. With
    ``"database"``, the site's database password is replaced. With :data:`REVOKE_CA`, a new CA replaces the old one in a
    single stage, which locks out every node that does not get it.
    """
    if part in get_run().get_part(_PlannedStages):
        return get_run().get_part(_PlannedStages)[part]
    node_list, base = list(nodes), keys.SECRETS_DIR
    if part == "ca" and keys.is_ca_expired(base):
        return prepare_stages(REVOKE_CA, node_list, settings)
    root = base / credentials.STAGES_SUBDIRECTORY
    if root.exists():
        shutil.rmtree(root)
    base.mkdir(mode=0o700, exist_ok=True)
    if keys.is_ca_key_missing(base):
        if part == "certificates":
            raise ValueError(f"no certificate can be issued, because {keys.MISSING_CA_KEY_ADVICE}")
    elif part != REVOKE_CA:
        generate_missing_secrets(node_list, settings)
    prepared: list[Stage] = []
    previous_directory = base
    for number, change in enumerate(_plan_stage_changes(part, base, settings.cluster_name), 1):
        certificates_change = part == REVOKE_CA or change in (_delete_issued_certificates, _switch_to_next_ca)
        steps = _list_affected_tasks(part, settings, certificates_change=certificates_change)
        stage = root / str(number)
        stage.mkdir(parents=True, mode=0o700)
        for path in previous_directory.iterdir():
            if path.is_file() and not path.name.startswith("."):
                shutil.copy2(path, stage / path.name)
        change(stage)
        with use_stage_directory(stage):
            generate_missing_secrets(node_list, settings)
        prepared.append(Stage(stage, steps))
        previous_directory = stage
    get_run().get_part(_PlannedStages)[part] = prepared
    return prepared


def _plan_stage_changes(part: str, base: Path, cluster: str) -> tuple[Callable[[Path], None], ...]:
    if part == "certificates":
        return (_delete_issued_certificates,)
    if part == "database":
        return (_delete_database_password,)
    if part == REVOKE_CA:
        return (lambda stage: _replace_ca(stage, cluster),)
    if (base / keys.FORMER_CA_FILE).exists() and not _is_ca_switch_incomplete(base):
        return (_delete_former_ca,)
    if (base / keys.FORMER_CA_FILE).exists():
        return (_switch_to_next_ca, _delete_former_ca)
    return (lambda stage: _create_next_ca(stage, cluster), _switch_to_next_ca, _delete_former_ca)


@operation()
def commit_stage(stage: Path) -> Generator[PyinfraCommand]:
    """Replace the files in secrets/ with those of a rotation stage that all nodes have received.

    This operation is not idempotent: it always acts. Run it for one node only.

    + stage: the stage's directory on the control machine
    """
    yield from run_or_refuse(
        lambda: move_stage_files(stage, keys.SECRETS_DIR),
        f"cannot move {stage} into {keys.SECRETS_DIR}: {{}}; run this again".format,
    )


def move_stage_files(stage: Path, base: Path) -> None:
    """Move the files of ``stage`` into ``base`` and delete the stage's directory.

    The next and former CA files are removed from ``base`` last, if the stage no longer has them.
    """
    stage_files = {path.name for path in stage.iterdir()}
    for name in sorted(stage_files):
        credentials.write_secret_file(name, (stage / name).read_text(encoding="utf-8"), base)
    for path in base.iterdir():
        if path.is_file() and path.name not in stage_files and path.name in (keys.NEXT_CA_FILE, keys.FORMER_CA_FILE):
            path.unlink()
    sync_folder(base)
    shutil.rmtree(stage)
    if not any(stage.parent.iterdir()):
        stage.parent.rmdir()


def _is_ca_switch_incomplete(base: Path) -> bool:
    """Return True if a run stopped after saving the former CA but before installing the next one."""
    former_ca = (base / keys.FORMER_CA_FILE).read_text(encoding="utf-8")
    return keys.is_ca_key_missing(base) or former_ca == keys.read_current_ca(base)


def _delete_issued_certificates(stage: Path) -> None:
    for path in [*stage.glob("node-*.pem"), stage / keys.SITE_FILE]:
        path.unlink(missing_ok=True)


def _replace_ca(stage: Path, cluster: str) -> None:
    _delete_issued_certificates(stage)
    for name in (keys.CA_FILE, keys.NEXT_CA_FILE, keys.FORMER_CA_FILE):
        (stage / name).unlink(missing_ok=True)
    credentials.write_secret_file(keys.CA_FILE, certificates.generate_ca(cluster, datetime.now(UTC)), stage)


def _delete_database_password(stage: Path) -> None:
    for path in stage.glob("drupal_db_password*"):  # of all sites
        path.unlink()


def _create_next_ca(stage: Path, cluster: str) -> None:
    if not (stage / keys.NEXT_CA_FILE).exists():
        credentials.read_or_create_secret_file(
            keys.NEXT_CA_FILE, lambda: certificates.generate_ca(cluster, datetime.now(UTC)), stage
        )


def _switch_to_next_ca(stage: Path) -> None:
    credentials.write_secret_file(keys.FORMER_CA_FILE, keys.read_current_ca(stage), stage)
    (stage / keys.NEXT_CA_FILE).replace(stage / keys.CA_FILE)
    _delete_issued_certificates(stage)


def _delete_former_ca(stage: Path) -> None:
    (stage / keys.FORMER_CA_FILE).unlink()
    (stage / keys.NEXT_CA_FILE).unlink(missing_ok=True)  # left over from a partly committed stage
