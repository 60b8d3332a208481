"""pyinfra's own settings: require a supported release, and stop the run as soon as one node fails."""

from pyinfra import config

config.REQUIRE_PYINFRA_VERSION = ">=3.10,<3.11"

from webha.run import command_line  # noqa: E402 (needs that release of pyinfra)

command_line.configure()
