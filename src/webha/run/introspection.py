"""Faster replacements for the introspection that pyinfra does for every operation on every host.

That introspection takes half the time of a run without changes. pyinfra identifies operations by the line numbers of
their call stack (docs/decisions/0001-pyinfra-3.10.md), but ``inspect.stack()`` also reads the source around each line,
which is never used. pyinfra also derives its arguments' types from the same annotations again each time.
"""

import sys
from functools import cache
from types import FrameType
from typing import Any, NamedTuple

import pyinfra.api.arguments
import pyinfra.api.facts
import pyinfra.api.util


class FrameLocation(NamedTuple):
    """The file and line of a stack frame, which is all that pyinfra uses of ``inspect.getframeinfo``."""

    filename: str
    lineno: int


def get_stack() -> list[tuple[FrameType]]:
    """Return the caller's stack frames, innermost first, like ``inspect.stack()``."""
    frame: FrameType | None = sys._getframe(1)
    frames = []
    while frame is not None:
        frames.append((frame,))
        frame = frame.f_back
    return frames


def get_frame_location(frame: FrameType) -> FrameLocation:
    return FrameLocation(frame.f_code.co_filename, frame.f_lineno)


def install_fast_introspection() -> None:
    """Patch pyinfra to use the fast replacements. They only fit the pyinfra release they were written for."""
    util: Any = pyinfra.api.util
    util.stack, util.getframeinfo = get_stack, get_frame_location
    arguments = cache(pyinfra.api.arguments.all_global_arguments)
    for module in (pyinfra.api.arguments, pyinfra.api.facts):
        module.all_global_arguments = arguments  # type: ignore[attr-defined]
