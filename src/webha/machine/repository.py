"""The operation that adds a third-party apt repository."""

from os import PathLike
from pathlib import Path

from pyinfra.context import host

from webha.ground import shell
from webha.ground.manifest import MANAGED_HEADER
from webha.machine import openpgp
from webha.machine.facts import Files
from webha.machine.operations import Commands, File, build_write_command, select_outdated_files
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.refusal import refuse_run


def require_key_file(setting: str, key: str | PathLike[str] | None) -> None:
    """Stop the run while it is planned if the key file that ``setting`` names is missing."""
    if problem := _describe_missing_key(key):
        refuse_run(f"{setting} is {problem}")


def _describe_missing_key(key: str | PathLike[str] | None) -> str:
    if key is not None and Path(key).expanduser().is_file():
        return ""
    return f"{key}: no such key file on the control machine; download the repository's signing key to it"


def _describe_key_problem(file: bytes, fingerprint: str | None, setting: str) -> str:
    """Return why the key file does not match ``fingerprint``, or an empty string if it matches."""
    try:
        actual = sorted(set(openpgp.read_fingerprints(file)))
    except ValueError as error:
        return f"{error}: download the repository's signing key again"
    if fingerprint is None:
        return (
            f"its fingerprint is {', '.join(actual)}: compare it with the one that the repository's owner publishes, "
            f"then set {setting} to it"
        )
    expected = fingerprint.replace(" ", "").upper()
    return "" if actual == [expected] else f"it holds {', '.join(actual)}, but {setting} is {expected}"


@operation()
def repository(
    slug: str,
    uri: str,
    suite: str,
    key: str | None,
    fingerprint: str | None,
    *,
    setting: str = "mariadb_repository_fingerprint",
) -> Commands:
    """Ensure that an apt repository is configured, with its own signing key in /etc/apt/keyrings.

    The how-to uses apt-key, which no longer exists. The package lists are updated if the source or the key changed. The
    operation refuses to install a key if no fingerprint is given, if the fingerprint differs, or if the file contains
    additional keys.

    + slug: base name of the source file and the key file
    + uri: URL of the repository
    + suite: Debian codename to use
    + key: path of the signing key on the control machine, binary or ASCII-armoured
    + fingerprint: expected fingerprint of the key, with or without spaces
    + setting: the name of the fingerprint in messages

    Example::

        repository(
            slug="mariadb",
            uri="https://deb.mariadb.org/11.8/debian",
            suite="trixie",
            key="keys/mariadb-keyring.pgp",
            fingerprint="177F 4010 FE56 CA33 3630 0305 F165 6F24 C74C D1D8",
        )
    """
    if problem := _describe_missing_key(key):
        raise shell.RefusedError(problem)
    path = Path(str(key)).expanduser()
    # A key file has no managed-file header, so it may always be replaced.
    keyring = File(f"/etc/apt/keyrings/{slug}.asc", openpgp.convert_to_armour(path.read_bytes()), shipped=True)
    stanza = f"Types: deb\nURIs: {uri}\nSuites: {suite}\nComponents: main\nSigned-By: {keyring.path}\n"
    source = File(f"/etc/apt/sources.list.d/{slug}.sources", f"# {MANAGED_HEADER}.\n{stanza}")
    states = read_or_refuse(Files, paths=(keyring.path, source.path))
    outdated = select_outdated_files((keyring, source), states)
    is_new_key = states[keyring.path].sha256 != keyring.digest
    if is_new_key and (problem := _describe_key_problem(keyring.raw, fingerprint, setting)):
        raise shell.RefusedError(f"{key}: {problem}")
    if not outdated:
        host.noop(f"repository {uri} is configured")
        return
    for file in outdated:
        yield build_write_command(file)
    yield shell.build_command("apt-get", "-q", "update")
