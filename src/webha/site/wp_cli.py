"""wp-cli for a site that has none of its own. It is fetched on the control machine, and sent to a node on first use."""

from pathlib import Path
from shlex import quote

from webha.formats.errors import ReleaseError
from webha.ground.cache_dir import CACHE_DIR
from webha.site.source.archive import compute_file_checksum
from webha.site.source.download import download_once
from webha_node.site.layout import CURRENT_LINK
from webha_node.site.tools import WP_CLI_BUNDLE, WP_CLI_DIR


def get_node_path(checksum: str) -> str:
    """Return where the nodes keep the phar with this checksum."""
    return f"{WP_CLI_DIR}/{checksum.partition(':')[2][:16].lower()}.phar"


def build_presence_test(root: str, checksum: str) -> str:
    """Return a shell command that succeeds if the current release has wp-cli, or the node has the phar."""
    paths = (get_node_path(checksum), *(f"{root}/{CURRENT_LINK}/{up}{WP_CLI_BUNDLE}" for up in ("", "../")))
    return " || ".join(f"[ -f {quote(path)} ]" for path in paths)


def build_install_script(checksum: str) -> str:
    """Return a shell script that installs the phar from the base64 on its standard input, if it arrives complete."""
    algorithm, _, digest = checksum.lower().partition(":")
    return (
        f"set -e; install -d -m 755 {WP_CLI_DIR}; file=$(mktemp -p {WP_CLI_DIR}); trap 'rm -f \"$file\"' EXIT; "
        f'base64 -d > "$file"; echo "{digest}  $file" | {algorithm}sum -c --quiet; '
        f'chmod 644 "$file"; sync "$file"; mv "$file" {get_node_path(checksum)}'
    )


def fetch_phar(source: str, checksum: str) -> Path:
    """Return the verified phar on the control machine, downloading it once if it is a URL. Raises ReleaseError."""
    if not source.startswith(("https://", "http://")):
        return _verify(Path(source).expanduser(), source, checksum)
    path = CACHE_DIR / f"wp-cli-{Path(get_node_path(checksum)).name}"
    advice = 'download wp-cli elsewhere, copy it here, and put wp_cli_phar = "FILE" into group_data/all.py'
    return download_once(source, path, lambda file: _verify(file, source, checksum), advice, timeout=20)


def _verify(path: Path, source: str, checksum: str) -> Path:
    try:
        actual = compute_file_checksum(path, checksum.partition(":")[0])
    except OSError as error:
        raise ReleaseError(f"wp_cli_phar is {source}, which cannot be read ({error.strerror}): correct it") from error
    if actual != checksum.lower():
        raise ReleaseError(
            f"{source} has the checksum {actual}, but wp_cli_checksum is {checksum}: fetch the file again, or set "
            "wp_cli_checksum to the one that its makers publish"
        )
    return path
