"""A helper that wraps pyinfra's functions with extra behaviour (monkey patching)."""

from collections.abc import Callable
from typing import Any


def wrap_function(owner: Any, name: str, wrapper: Callable[..., None]) -> None:
    """Replace the function ``owner.<name>`` with ``wrapper``, unless it is already wrapped.

    ``wrapper`` receives the original function, followed by the arguments of the call.
    """
    original = getattr(owner, name)
    if not getattr(original, "of_webha", False):

        def wrapped(*arguments: Any, **kwargs: Any) -> None:  # a plain function, so it also works as a method
            wrapper(original, *arguments, **kwargs)

        wrapped.of_webha = True  # type: ignore[attr-defined]  # the marker that is checked above
        setattr(owner, name, wrapped)
