"""The only module that replaces pyinfra's functions or uses its private attributes.

Check every function here before allowing another pyinfra release (docs/decisions/0001-pyinfra-3.10.md). A wrapper
receives the original function, followed by the arguments of the call.
"""

import sys
from collections.abc import Callable
from functools import cache, partial
from importlib import import_module
from importlib.metadata import version
from types import FrameType, SimpleNamespace
from typing import Any, NamedTuple

from pyinfra.api.command import PyinfraCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.operation import OperationMeta
from pyinfra.api.state import State

Wrapper = Callable[..., Any]


def _get_attribute(owner: Any, name: str) -> Any:
    """Return an attribute of an object, or of the module with that name. Raises PyinfraError if it is missing."""
    try:
        return getattr(import_module(owner) if isinstance(owner, str) else owner, name)
    except (AttributeError, ImportError):
        where = owner if isinstance(owner, str) else getattr(owner, "__name__", type(owner).__name__)
        raise PyinfraError(
            f"pyinfra {version('pyinfra')} has no {where}.{name}, which pyinfra-webha relies on: "
            "install a supported release with pip install 'pyinfra>=3.10,<3.11'"
        ) from None


def _replace_attribute(owner: Any, name: str, value: Any) -> None:
    _get_attribute(owner, name)
    setattr(import_module(owner) if isinstance(owner, str) else owner, name, value)


def _wrap_function(owner: Any, name: str, wrapper: Wrapper) -> None:
    """Route calls of ``owner.<name>`` through ``wrapper``, unless they already go through it."""
    original = _get_attribute(owner, name)
    installed = getattr(original, "webha_wrappers", ())
    if wrapper.__qualname__ in installed:
        return

    def call_wrapper(*arguments: Any, **kwargs: Any) -> Any:  # a plain function, so it also works as a method
        return wrapper(original, *arguments, **kwargs)

    call_wrapper.webha_wrappers = (*installed, wrapper.__qualname__)  # type: ignore[attr-defined]  # our marker
    _replace_attribute(owner, name, call_wrapper)


# --- The command line ---


def is_cli_loaded() -> bool:
    """Return True if this process has imported pyinfra's command line."""
    return "pyinfra_cli.cli" in sys.modules


def get_cli_parameter(name: str) -> Any:
    """Return the value of the argument or option ``name`` on pyinfra's command line."""
    return _parse_command_line(tuple(sys.argv[1:])).get(name) or ()


@cache
def _parse_command_line(words: tuple[str, ...]) -> Any:
    # With resilient_parsing, click does not prompt, validate or run anything (see click's Context).
    return _get_attribute("pyinfra_cli.cli", "cli").make_context("pyinfra", list(words), resilient_parsing=True).params


def run_deploy_file(path: str) -> None:
    """Run a deploy file the way the command line does, so that its operations are ordered by their lines."""
    _get_attribute("pyinfra_cli.util", "exec_file")(path)


def run_command_line(wrapper: Wrapper) -> None:
    """Run pyinfra's command line through ``wrapper``, which gets its errors as click exceptions."""
    command_line = partial(_get_attribute("pyinfra_cli.cli", "cli").main, prog_name="pyinfra", standalone_mode=False)
    _replace_attribute("pyinfra_cli.main", "cli", partial(wrapper, command_line))
    _get_attribute("pyinfra_cli.main", "main")()


def replace_prompts(confirm: Callable[[str], bool]) -> None:
    """Let ``confirm`` ask about the proposed changes. Nobody is asked whether to go on without a failed host."""
    _replace_attribute("pyinfra_cli.cli", "_do_confirm", confirm)
    _replace_attribute("pyinfra_cli.cli", "_set_fail_prompts", lambda *_: None)


def replace_output(set_up_logging: Wrapper, print_plan: Wrapper, print_results: Wrapper) -> None:
    """Replace the command line's log handler and its two tables, and drop its note about proposed changes."""
    _replace_attribute("pyinfra_cli.cli", "setup_logging", set_up_logging)
    _replace_attribute("pyinfra_cli.cli", "print_meta", print_plan)
    _replace_attribute("pyinfra_cli.cli", "print_results", print_results)
    silent_click = SimpleNamespace(**vars(_get_attribute("pyinfra_cli.cli", "click")) | {"echo": lambda *_, **__: None})
    _replace_attribute("pyinfra_cli.cli", "click", silent_click)


def wrap_connect(wrapper: Wrapper) -> None:
    """Wrap the function that connects to all hosts at the start of a run."""
    _wrap_function("pyinfra_cli.cli", "connect_all", wrapper)


def wrap_execution(wrapper: Wrapper) -> None:
    """Wrap the function that runs all operations."""
    _wrap_function("pyinfra_cli.cli", "run_ops", wrapper)


def wrap_prompt(wrapper: Wrapper) -> None:
    """Wrap the function that asks the command line's questions."""
    _wrap_function("pyinfra_cli.cli", "_do_confirm", wrapper)


def wrap_change_reports(wrapper: Wrapper) -> None:
    """Wrap the functions that print a run's proposed changes."""
    for name in ("print_meta", "print_run_json", "print_state_operations", "print_state_operations_json"):
        _wrap_function("pyinfra_cli.cli", name, wrapper)


def wrap_disconnect(wrapper: Wrapper) -> None:
    """Wrap the function that disconnects from all hosts at the end of a run."""
    _wrap_function("pyinfra_cli.cli", "disconnect_all", wrapper)


def wrap_error_display(wrapper: Wrapper) -> None:
    """Wrap the methods that print the error which ends a run."""
    for name in ("WrappedError", "CliError", "UnexpectedExternalError", "UnexpectedInternalError"):
        _wrap_function(_get_attribute("pyinfra_cli.exceptions", name), "show", wrapper)


# --- Hosts, connections and operations ---


def wrap_include(wrapper: Wrapper) -> None:
    """Wrap ``pyinfra.local.include``."""
    _wrap_function("pyinfra.local", "include", wrapper)


def wrap_ssh_connect(wrapper: Wrapper) -> None:
    """Wrap the SSH connector's login."""
    _wrap_function(_get_attribute("pyinfra.connectors.ssh", "SSHConnector"), "connect", wrapper)


def wrap_host_failure(state: State, wrapper: Wrapper) -> None:
    """Wrap the method that marks hosts as failed and decides whether the run continues."""
    _wrap_function(state, "fail_hosts", wrapper)


def wrap_host_access(host: Host, fact_wrapper: Wrapper, command_wrapper: Wrapper) -> None:
    """Wrap the method by which ``host`` reads facts, and those by which it sends commands and files."""
    _replace_attribute(host, "get_fact", partial(fact_wrapper, _get_attribute(host, "get_fact")))
    for name in ("run_shell_command", "put_file", "rsync"):
        _replace_attribute(host, name, partial(command_wrapper, _get_attribute(host, name)))


def mark_as_changing(meta: OperationMeta) -> None:
    """Count an operation as a change without evaluating it."""
    _replace_attribute(meta, "_maybe_is_change", True)


def is_marked_as_changing(meta: OperationMeta) -> bool:
    """Return True if change detection has found that an operation would change something."""
    return bool(_get_attribute(meta, "_maybe_is_change"))


def get_executed_commands(meta: OperationMeta) -> list[PyinfraCommand]:
    """Return the commands that a finished operation has run."""
    return list(_get_attribute(meta, "_commands") or [])


# --- Introspection ---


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
    """Speed up the introspection that pyinfra does for every operation on every host.

    It takes half the time of a run without changes. pyinfra identifies operations by the line numbers of their call
    stack, but ``inspect.stack()`` also reads the source around each line. It also derives its arguments' types from the
    same annotations each time.
    """
    _replace_attribute("pyinfra.api.util", "stack", get_stack)
    _replace_attribute("pyinfra.api.util", "getframeinfo", get_frame_location)
    cached_arguments = cache(_get_attribute("pyinfra.api.arguments", "all_global_arguments"))
    for module in ("pyinfra.api.arguments", "pyinfra.api.facts"):
        _replace_attribute(module, "all_global_arguments", cached_arguments)
