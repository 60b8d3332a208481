"""The ``webha`` command: ``webha init DIR`` creates a folder to deploy from."""

import argparse
import sys
from pathlib import Path

from webha.settings import folder


def main() -> None:
    """Parse the command line and create the deploy folder."""
    parser = argparse.ArgumentParser(prog="webha", description=__doc__)
    subcommands = parser.add_subparsers(dest="verb", required=True)
    init = subcommands.add_parser("init", help="make a folder with inventory, data and tasks to deploy from")
    init.add_argument("directory", type=Path)
    arguments = parser.parse_args()
    try:
        folder.create_project_folder(arguments.directory)
    except OSError as error:
        sys.exit(f"webha: {error}")
    print(
        f"{arguments.directory}: put your machines into inventory.py and your addresses into group_data/all.py, then, "
        "in that folder:\n"
        "    pyinfra inventory.py deploy.py             # shows what it would change, and asks\n"
        "    pyinfra inventory.py tasks/status.py\n"
        "The manual is in docs/: install.md for the first run, sites.md if you bring a site, "
        "troubleshooting.md if something is down."
    )


if __name__ == "__main__":
    main()
