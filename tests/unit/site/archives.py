"""Build test archives like those that users supply."""

import io
import tarfile
from pathlib import Path

DRUPAL = {
    "web/index.php": "<?php",
    "web/core/lib/Drupal.php": "<?php const VERSION = '11.1.9';",
    "web/sites/default/settings.php": "<?php // theirs",
    "vendor/autoload.php": "<?php",
    "vendor/bin/drush": "#!/usr/bin/env php",
    "composer.json": "{}",
}


def write_tar(path, files, links=None, same=None, *, form=tarfile.PAX_FORMAT, encoding="utf-8"):
    """Write a tar archive in the compression that the file's name says.

    ``links`` and ``same`` (hard links): name to target.
    """
    kind = path.suffix.removeprefix(".")
    with tarfile.open(
        path, f"w:{kind}" if kind in ("gz", "bz2", "xz") else "w", format=form, encoding=encoding
    ) as archive:
        for name, text in files.items():
            info = tarfile.TarInfo(name)
            info.mode = 0o755 if text.startswith("#!") else 0o640
            info.size = len(text.encode())
            archive.addfile(info, io.BytesIO(text.encode()))
        for type_, targets in ((tarfile.SYMTYPE, links or {}), (tarfile.LNKTYPE, same or {})):
            for name, target in targets.items():
                info = tarfile.TarInfo(name)
                info.type, info.linkname = type_, target
                archive.addfile(info)
    return path


def prefix_names(folder, files):
    return {f"{folder}{name}": text for name, text in files.items()}


def unpack_and_read(path: Path, *, is_release: bool = False) -> dict[str, str]:
    """Unpack an archive with the nodes' own code, and return each file's text by its name."""
    from webha_node.site import native_tar, unpacking  # noqa: PLC0415 (node-side code)

    target_dir = path.with_name(f"{path.name}.unpacked")
    target_dir.mkdir()
    unpack = native_tar.unpack_archive if is_release else unpacking.unpack_archive
    unpack(path, target_dir)
    return {
        str(file.relative_to(target_dir)): file.read_text() for file in sorted(target_dir.rglob("*")) if file.is_file()
    }
