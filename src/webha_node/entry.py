"""The command line of the node.pyz archive.

``node.pyz PROGRAM [UNIT]`` runs a program. If UNIT is given, the program records its digest when it starts. ``node.pyz
digest PROGRAM UNIT`` prints the digest. The exit code is 78 (configuration error) if the program's settings are
invalid. ``node.pyz sandbox`` is described in :mod:`webha_node.web.sandbox`.
"""

import sys
from collections.abc import Sequence
from importlib import import_module
from io import TextIOWrapper

from webha_node import PROGRAMS, digest
from webha_node.system import hints
from webha_node.values import ValuesError, load_values
from webha_node.web import sandbox

EXIT_CONFIG_ERROR = 78  # sysexits.h: EX_CONFIG
EXIT_USAGE = 64


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command given on the command line, and return the exit code."""
    if isinstance(sys.stdout, TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # a file name may not be UTF-8
    arguments = list(sys.argv[1:] if argv is None else argv)
    if arguments[:1] == ["sandbox"] and arguments[3:]:
        sandbox.launch_command(arguments[1], arguments[2], arguments[3:])
    wants_digest = arguments[:1] == ["digest"]
    program, *units = (arguments[1:] if wants_digest else arguments) or [""]
    if program not in PROGRAMS or len(units) > 1 or (wants_digest and not units):
        print(f"usage: node.pyz [digest] PROGRAM [UNIT], PROGRAM one of {', '.join(PROGRAMS)}", file=sys.stderr)
        return EXIT_USAGE
    try:
        if wants_digest:
            return _print_digest(program, units[0])
        with hints.use_style(hints.PASSED_STYLE or hints.HintStyle()):
            _run_program(program, units)
    except ValuesError as error:
        print(error, file=sys.stderr)
        return EXIT_CONFIG_ERROR
    return 0


def _run_program(program: str, units: Sequence[str]) -> None:
    module = import_module(PROGRAMS[program])
    values = load_values(module.Values, program)
    for unit_name in units:
        _try_record_digest(program, unit_name)
    module.main(values)


def _print_digest(program: str, unit: str) -> int:
    try:
        print(digest.compute_digest(program, unit))
    except OSError as error:
        print(error, file=sys.stderr)
        return EXIT_CONFIG_ERROR
    return 0


def _try_record_digest(program: str, unit: str) -> None:
    """Record the program's digest, and only print a warning if that fails.

    The program still runs if, for example, /run is full. The next deploy then restarts it.
    """
    try:
        digest.record_digest(program, unit)
    except OSError as error:
        print(f"no note of what this was started with: {error}", file=sys.stderr)
