"""Functions of pyinfra's that do more while this package is at work."""

from collections.abc import Callable
from typing import Any


def extend(owner: Any, name: str, extended: Callable[..., None]) -> None:
    """Put ``extended`` in the place of ``owner``'s function ``name``, which it gets before the arguments; once, however often this is called."""
    original = getattr(owner, name)
    if not getattr(original, "of_webha", False):

        def new(*arguments: Any, **named: Any) -> None:  # a function, so that it also works as a method
            extended(original, *arguments, **named)

        new.of_webha = True  # type: ignore[attr-defined]  # the mark that is read above
        setattr(owner, name, new)
