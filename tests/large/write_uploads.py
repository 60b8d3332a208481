"""Write uploads of 1 KB: ``python3 write_uploads.py FOLDER COUNT``. This also runs on a node.

A fifth of them go into one flat folder, and the rest into the folders of 100 months. Eight plain writers work in
separate folders. Files that exist are kept, so an interrupted run continues.
"""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

MONTHS = [f"{2010 + number // 12}/{number % 12 + 1:02}" for number in range(100)]
FLAT_FOLDER = "flat"


def fill_folder(folder: Path, count: int) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    existing = {path.name for path in folder.iterdir()}
    for name in (f"image-{number}.jpg" for number in range(count)):
        if name not in existing:
            descriptor = os.open(folder / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
            os.write(descriptor, os.urandom(1024))
            os.close(descriptor)


def write_uploads(folder: Path, count: int) -> None:
    counts = {FLAT_FOLDER: count // 5} | dict.fromkeys(MONTHS, count * 4 // 5 // len(MONTHS))
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(fill_folder, (folder / name for name in counts), counts.values()))


if __name__ == "__main__":
    write_uploads(Path(sys.argv[1]), int(sys.argv[2]))
