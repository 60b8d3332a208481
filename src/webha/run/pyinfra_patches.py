"""The only module that replaces pyinfra's functions or uses its private attributes.

Check every patch here before allowing another pyinfra release (docs/decisions/0001-pyinfra-3.10.md). A function's
signature is checked when it is patched, which is before the run's first operation. A mismatch stops the run, unless the
patch only affects output or speed: then pyinfra keeps its own behaviour.

A wrapper receives the original function, followed by the arguments of the call.
"""

import inspect
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial, wraps
from importlib import import_module
from importlib.metadata import version
from io import StringIO
from pathlib import Path
from traceback import walk_stack
from types import FrameType, SimpleNamespace
from typing import Any, NamedTuple, get_type_hints

from gevent import monkey
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.inventory import Inventory
from pyinfra.api.operation import OperationMeta
from pyinfra.api.state import State
from pyinfra.context import ctx_state

from webha.ground.text import escape_lines
from webha.ground.user_text import read_user_text
from webha.run.refusal import RunRefusedError

Wrapper = Callable[..., Any]


def _get_attribute(owner: Any, name: str) -> Any:
    """Return an attribute of an object, or of the module with that name. Raises PyinfraError if it is missing."""
    try:
        return getattr(import_module(owner) if isinstance(owner, str) else owner, name)
    except AttributeError, ImportError:
        owner_name = owner if isinstance(owner, str) else getattr(owner, "__name__", type(owner).__name__)
        raise PyinfraError(
            f"pyinfra {version('pyinfra')} has no {owner_name}.{name}, which pyinfra-webha relies on: "
            "install a supported release with pip install 'pyinfra>=3.10,<3.11'"
        ) from None


def _format_signature(function: Any) -> str:
    """Return the signature of ``function`` without annotations, such as ``(state, serial=False)``."""
    parameters = inspect.signature(function).parameters.values()
    return str(inspect.Signature([parameter.replace(annotation=parameter.empty) for parameter in parameters]))


class Patch(NamedTuple):
    """A function of pyinfra that is patched, and its signature in pyinfra 3.10.0."""

    module: str
    name: str
    signature: str
    class_name: str = ""  # for a method

    def get_owner(self) -> Any:
        """Return the class that has the function, or the name of its module."""
        return _get_attribute(self.module, self.class_name) if self.class_name else self.module

    def check(self) -> None:
        """Raise PyinfraError if the function is missing or has another signature."""
        function = _get_attribute(self.get_owner(), self.name)
        if (signature := _format_signature(function) if callable(function) else " as a value") != self.signature:
            raise RunRefusedError(
                f"nothing was changed on any node: pyinfra {version('pyinfra')} defines "
                f"{self.class_name or self.module}.{self.name}{signature}, but pyinfra-webha expects "
                f"{self.name}{self.signature}. Install the tested release with pip install pyinfra==3.10.0"
            )

    def wrap(self, wrapper: Wrapper, instance: object = None) -> None:
        """Route calls through ``wrapper``, unless they already go through it. With ``instance``, only its calls."""
        owner = self.get_owner() if instance is None else instance
        original = _get_attribute(owner, self.name)
        installed = getattr(original, "webha_wrappers", ())
        if wrapper.__qualname__ in installed:
            return
        self.check()

        @wraps(original)  # so that the next check sees the original's signature
        def call_wrapper(*arguments: Any, **kwargs: Any) -> Any:  # a plain function, so it also works as a method
            return wrapper(original, *arguments, **kwargs)

        call_wrapper.webha_wrappers = (*installed, wrapper.__qualname__)  # type: ignore[attr-defined]  # our marker
        setattr(import_module(owner) if isinstance(owner, str) else owner, self.name, call_wrapper)


# Patches that a correct run depends on.
INIT_STATE = Patch("pyinfra.api.state", "init", "(self, inventory, config, initial_limit=None)", "State")
CONNECT = Patch("pyinfra_cli.cli", "connect_all", "(state)")  # logs in to all hosts
EXECUTE = Patch("pyinfra_cli.cli", "run_ops", "(state, serial=False, no_wait=False)")
DISCONNECT = Patch("pyinfra_cli.cli", "disconnect_all", "(state)")
CONFIRM = Patch("pyinfra_cli.cli", "_do_confirm", "(msg)")  # asks all of the command line's questions
SET_FAIL_PROMPTS = Patch("pyinfra_cli.cli", "_set_fail_prompts", "(state, config)")  # "go on without failed hosts?"
# One of these is called before anything reads a run's proposed changes (cli.py, _main).
CHANGE_REPORTS = (
    Patch("pyinfra_cli.cli", "print_meta", "(state)"),
    Patch("pyinfra_cli.cli", "print_run_json", "(state, dry)"),
    Patch("pyinfra_cli.cli", "print_state_operations_json", "(state)"),
)
INCLUDE = Patch("pyinfra.local", "include", "(filename, data=None)")
SSH_LOGIN = Patch("pyinfra.connectors.ssh", "connect", "(self)", "SSHConnector")
SUDO_RETRY = Patch(
    "pyinfra.connectors.ssh", "execute_command_with_sudo_retry", "(host, command_arguments, execute_command)"
)
FAIL_HOSTS = Patch("pyinfra.api.state", "fail_hosts", "(self, hosts_to_fail, activated_count=None)", "State")
_COMMAND_LINE = Patch("pyinfra_cli.main", "cli", "(*args, **kwargs)")
_HOST_METHODS = (
    Patch("pyinfra.api.host", "get_fact", "(self, name_or_cls, *args, **kwargs)", "Host"),
    Patch("pyinfra.api.host", "run_shell_command", "(self, *args, **kwargs)", "Host"),
    Patch("pyinfra.api.host", "put_file", "(self, *args, **kwargs)", "Host"),
    Patch("pyinfra.api.host", "rsync", "(self, *args, **kwargs)", "Host"),
)

# Patches that only affect speed or output.
_FIND_IMPORTED_NAMES = Patch("pyinfra_cli.inventory", "_get_imported_names", "(filename)")
_LOG_AND_TABLES = (
    Patch("pyinfra_cli.cli", "setup_logging", "(log_level, other_log_level=None)"),
    Patch("pyinfra_cli.cli", "print_meta", "(state)"),
    Patch("pyinfra_cli.cli", "print_results", "(state)"),
)
_READ_BUFFER = Patch(
    "pyinfra.connectors.util", "read_buffer", "(name, io, output_queue, print_output=False, print_func=None)"
)
_PRINT_FAILED_OUTPUT = tuple(
    Patch(module, "print_host_combined_output", "(host, output)")
    for module in ("pyinfra.api.operations", "pyinfra.api.facts")
)
# Not CliError: pyinfra raises it only before it connects, when there is nothing to add to it.
_SHOW_METHODS = tuple(
    Patch("pyinfra_cli.exceptions", "show", "(self, file=None)", class_name)
    for class_name in ("WrappedError", "UnexpectedExternalError", "UnexpectedInternalError")
)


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


def accept_byte_order_marks() -> None:
    """Let the inventory and the group data begin with a byte-order mark, as Python does."""
    for module in ("pyinfra_cli.inventory", "pyinfra_cli.util"):  # they open nothing but such files and deploy files
        vars(import_module(module))["open"] = _open_python_file


def _open_python_file(filename: str, **_options: str) -> StringIO:
    return StringIO(read_user_text(Path(filename)))


def parse_group_data_once() -> None:
    """Keep pyinfra from parsing a group data file again for each of its settings, which takes over half a second."""
    with suppress(PyinfraError):
        _FIND_IMPORTED_NAMES.wrap(
            lambda original, file: _call_once_per_content(original, file, Path(file).read_bytes())
        )


@cache
def _call_once_per_content(function: Callable[[str], Any], file: str, _content: bytes) -> Any:
    return function(file)


def load_inventory(file: str, texts: Mapping[str, str]) -> tuple[Inventory, dict[str, Any]]:
    """Load an inventory outside a run. Also return the values of the ``--data`` options ``texts``."""
    # Importing pyinfra_cli makes gevent patch the standard library, which takes long and is needed only for a run.
    patch_all, monkey.patch_all = monkey.patch_all, lambda: None
    try:
        import_module("pyinfra_cli")
    finally:
        monkey.patch_all = patch_all
    accept_byte_order_marks()
    parse_group_data_once()
    overrides = {key: _get_attribute("pyinfra_cli.util", "parse_cli_arg")(text) for key, text in texts.items()}
    with ctx_state.use(State()):
        make_inventory = _get_attribute("pyinfra_cli.inventory", "make_inventory")
        return make_inventory(str(Path(file).absolute()), override_data=overrides, cwd=str(Path.cwd())), overrides


def run_command_line(wrapper: Wrapper) -> None:
    """Run pyinfra's command line through ``wrapper``, which gets its errors as click exceptions."""
    command_line = partial(_get_attribute("pyinfra_cli.cli", "cli").main, prog_name="pyinfra", standalone_mode=False)
    _COMMAND_LINE.wrap(lambda _original: wrapper(command_line))
    _get_attribute("pyinfra_cli.main", "main")()


def replace_output(set_up_logging: Wrapper, print_plan: Wrapper, print_results: Wrapper) -> bool:
    """Replace the command line's log handler and its two tables, and drop its note about proposed changes.

    Return False, and replace nothing, if pyinfra has changed one of them: its own tables need its own log handler.
    """
    try:
        click = _get_attribute("pyinfra_cli.cli", "click")
        for patch in _LOG_AND_TABLES:
            patch.check()
    except PyinfraError:
        return False
    for patch, wrapper in zip(_LOG_AND_TABLES, (set_up_logging, print_plan, print_results), strict=True):
        patch.wrap(wrapper)
    vars(import_module("pyinfra_cli.cli"))["click"] = SimpleNamespace(**vars(click) | {"echo": lambda *_, **__: None})
    return True


def wrap_error_display(wrapper: Wrapper) -> None:
    """Wrap the methods that print the error which ends a run, except those that pyinfra has changed."""
    for patch in _SHOW_METHODS:
        with suppress(PyinfraError):
            patch.wrap(wrapper)


# --- Hosts and operations ---


def install_tolerant_decoding() -> None:
    """Escape bytes in a command's output that are not UTF-8, and control characters on its standard error.

    Control characters on standard output are escaped only where pyinfra prints them, because facts parse that text.
    """
    with suppress(PyinfraError):
        _READ_BUFFER.wrap(_read_tolerantly)
    for patch in _PRINT_FAILED_OUTPUT:
        with suppress(PyinfraError):
            patch.wrap(_print_escaped_output)


def _print_escaped_output(print_output: Wrapper, host: Host, output: Any) -> None:
    print_output(host, [replace(line, line=escape_lines(line.line)) for line in output])


def _read_tolerantly(read: Wrapper, name: str, stream: Any, *arguments: Any, **options: Any) -> None:
    if hasattr(stream, "channel"):  # paramiko decodes strictly in text mode
        stream = type(stream)(stream.channel, "rb")
    lines = (line if isinstance(line, str) else line.decode(errors="backslashreplace") for line in stream)
    if format_line := options.get("print_func"):
        options["print_func"] = lambda line: format_line(escape_lines(line))
    read(name, map(escape_lines, lines) if name == "stderr" else lines, *arguments, **options)


def wrap_host_access(host: Host, fact_wrapper: Wrapper, command_wrapper: Wrapper) -> None:
    """Wrap the method by which ``host`` reads facts, and those by which it sends commands and files."""
    for patch in _HOST_METHODS:
        patch.check()
        wrapper = fact_wrapper if patch.name == "get_fact" else command_wrapper
        setattr(host, patch.name, partial(wrapper, _get_attribute(host, patch.name)))


def mark_as_changing(meta: OperationMeta) -> None:
    """Count an operation as a change without evaluating it."""
    if not is_marked_as_changing(meta):
        meta._maybe_is_change = True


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
    return [(frame,) for frame, _ in walk_stack(sys._getframe(1))]


def get_frame_location(frame: FrameType) -> FrameLocation:
    return FrameLocation(frame.f_code.co_filename, frame.f_lineno)


def install_fast_introspection() -> None:
    """Speed up the introspection that pyinfra does for every operation on every host.

    It takes half the time of a run without changes. pyinfra identifies operations by the line numbers of their call
    stack, but ``inspect.stack()`` also reads the source around each line. It also derives its arguments' types from the
    same annotations each time. A function is replaced only where pyinfra still uses the standard library's.
    """
    for module, original, replacement in (
        ("pyinfra.api.util", inspect.stack, get_stack),
        ("pyinfra.api.util", inspect.getframeinfo, get_frame_location),
        ("pyinfra.api.arguments", get_type_hints, cache(get_type_hints)),
    ):
        if getattr(sys.modules.get(module), original.__name__, None) is original:
            setattr(sys.modules[module], original.__name__, replacement)
