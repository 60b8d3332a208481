"""The entry point of the ``webha`` command."""

from webha.cli.commands import cli


def main() -> None:
    """Run the command line and exit."""
    cli(prog_name="webha")


if __name__ == "__main__":
    main()
