"""Access to pyinfra's command line, and the setup that config.py runs before connecting to any node."""

import logging
import time
from collections.abc import Callable
from pathlib import Path

import gevent
from pyinfra import logger
from pyinfra.api.state import State
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.ssh_util import raise_connect_error
from pyinfra.context import config, ctx_host

from webha.ground.package_data import TASKS_DIR
from webha.run import evicted_node, failure, outcome, pyinfra_patches, user_files
from webha.run.connection import get_ssh_transport, ignore_abandoned_channels
from webha.run.pyinfra_patches import get_cli_parameter
from webha.run.refusal import RunRefusedError, refuse_run
from webha.settings.commands import find_scope
from webha.settings.ignored_names import find_ignored_assignments
from webha.settings.names import ALIASES
from webha_node.system import hints
from webha_node.system.task_commands import NeededNodes

STATUS_TASK_FILE = "status.py"
CLOUD_TASK_FILE, RESET_TASK_FILE = "cloud.py", "reset.py"  # these can work on the control machine alone
SSH_BANNER_TIMEOUT_SECONDS = 4  # status task only: its queries take 10 s of the 15 s it has in total
LOGIN_TIMEOUT_SECONDS = 10  # for the whole login once sshd has responded, so the node is merely slow
DISABLED_LOGGER_NAME = "webha.unheard"


def get_deploy_files() -> list[str]:
    """Return the file names of this run's deploy files."""
    return [Path(path).name for path in get_cli_parameter("operations")]


def get_raw_cli_data() -> dict[str, str]:
    """Return the ``--data`` values as typed, before pyinfra converts some of them to numbers."""
    return {
        ALIASES.get(key, key): text
        for key, equals, text in (assignment.partition("=") for assignment in get_cli_parameter("data"))
        if equals
    }


def configure() -> None:
    """Configure pyinfra to stop the whole run as soon as one node fails.

    No decision may be based on a partial view of the cluster. The exceptions are in :mod:`webha.settings.commands`.
    Inventory and group data files that Python cannot read are rejected here, before pyinfra loads them.
    """
    files = list(user_files.find_data_files(get_cli_parameter("inventory") or "", get_cli_parameter("group_data")))
    problems = [user_files.describe_file_problem(path) for path in files]
    if any(problems):
        refuse_run(*filter(None, problems))
    for path in files:
        for warning in find_ignored_assignments(path.read_text(encoding="utf-8")):
            logger.warning("Warning: %s, %s", path, warning)
    hints.set_inventory(get_cli_parameter("inventory") or hints.DEFAULT_INVENTORY)
    pyinfra_patches.install_fast_introspection()
    scope = find_scope(get_deploy_files())
    needed = scope.nodes if scope else NeededNodes.ALL
    config.FAIL_PERCENT = fail_percent = 0 if needed in (NeededNodes.ALL, NeededNodes.OTHERS) else 100
    config.CONNECT_TIMEOUT = LOGIN_TIMEOUT_SECONDS

    def connect_without_asking(connect: Callable[[State], None], state: State) -> None:
        # Without -y, pyinfra would ask whether to go on without the hosts that fail (cli.py, _set_fail_prompts).
        state.config.FAIL_PERCENT, state.should_raise_failed_hosts = fail_percent, None
        connect(state)

    if _needs_nodes():
        pyinfra_patches.CONNECT.wrap(connect_without_asking)
        outcome.require_nodes(reports_failed_logins=needed is NeededNodes.NONE)
        pyinfra_patches.CONNECT.wrap(_validate_and_connect)
    if needed is NeededNodes.MAJORITY:
        pyinfra_patches.CONNECT.wrap(evicted_node.connect_and_leave_out)
    if get_deploy_files() == ["deploy.py"] or (scope and needed is NeededNodes.ALL and not scope.allows_eviction):
        pyinfra_patches.CONNECT.wrap(evicted_node.connect_or_refuse)
    if needed is NeededNodes.NONE:
        pyinfra_patches.SSH_LOGIN.wrap(_connect_with_timeout)
    if needed is NeededNodes.OTHERS:
        pyinfra_patches.SSH_LOGIN.wrap(_connect_unless_evicted)
    ignore_abandoned_channels()
    outcome.require_completion()
    pyinfra_patches.wrap_error_display(failure.show_error)


def _validate_and_connect(connect: Callable[[State], None], state: State) -> None:
    """Check the settings and the inventory before any node is contacted."""
    from webha.run import context  # noqa: PLC0415 (it imports this module)

    nodes = outcome.list_nodes(state)
    if not nodes:
        raise RunRefusedError(
            "nothing was changed, because the inventory has no nodes: list the machines in its group nodes "
            "(docs/install.md)"
        )
    for node in nodes:
        with ctx_host.use(node):
            if get_deploy_files() == [STATUS_TASK_FILE]:  # it has always accepted misspelt keys and --serial
                context.validate_values()
            else:
                context.validate_settings()
            context.load_inventory_nodes()
    connect(state)


def _needs_nodes() -> bool:
    """Return True if the run has one of the package's deploy files, and that file works on the nodes."""
    own_files = {"deploy.py", *(path.name for path in TASKS_DIR.glob("*.py"))} - {CLOUD_TASK_FILE}
    is_limited = get_cli_parameter("limit") or get_cli_parameter("exclude")
    if is_limited and get_raw_cli_data().get("layer", "").strip('"') == "cloud":
        own_files.discard(RESET_TASK_FILE)
    return not own_files.isdisjoint(get_deploy_files())


def _connect_unless_evicted(connect: Callable[[SSHConnector], None], connector: SSHConnector) -> None:
    """Skip the login to the node that is to be evicted. It gets no command, and may be too slow to answer."""
    if connector.host.name != str(connector.host.data.get("node")):
        connect(connector)


def _has_sent_banner(connector: SSHConnector) -> bool:
    """Return True if the node's sshd has sent its version string, which is the first thing it sends."""
    transport = get_ssh_transport(connector)
    return bool(transport is not None and transport.remote_version)


def _abort_login(connector: SSHConnector) -> None:
    """Abort a login silently; otherwise paramiko's thread keeps waiting and later logs a traceback."""
    if (transport := get_ssh_transport(connector)) is not None:
        logging.getLogger(DISABLED_LOGGER_NAME).disabled = True
        transport.set_log_channel(DISABLED_LOGGER_NAME)
        transport.close()


def _connect_with_timeout(connect: Callable[[SSHConnector], None], connector: SSHConnector) -> None:
    """Call ``connect`` with a timeout for the whole login, and a shorter one for sshd's banner.

    CONNECT_TIMEOUT only limits each attempt. pyinfra makes one attempt for every key in an ssh-agent
    (connectors/ssh.py, _retry_paramiko_agent_keys), and paramiko waits another 30 s for the reply to a key
    (auth_timeout).
    """
    timeout, greenlet = gevent.Timeout(LOGIN_TIMEOUT_SECONDS), gevent.getcurrent()
    banner_watchdog = gevent.spawn_later(
        SSH_BANNER_TIMEOUT_SECONDS, lambda: _has_sent_banner(connector) or gevent.kill(greenlet, timeout)
    )
    start_time = time.monotonic()
    try:
        with timeout:
            connect(connector)
    except gevent.Timeout as expired:
        if expired is not timeout:
            raise
        _abort_login(connector)
        message = f"no login within {time.monotonic() - start_time:.0f} s"
        raise_connect_error(connector.host, "Could not connect", TimeoutError(message))
    finally:
        banner_watchdog.kill(block=False)
