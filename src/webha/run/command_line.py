"""The setup that config.py runs before connecting to any node."""

from pyinfra import logger
from pyinfra.context import config

from webha.ground.package_data import TASKS_DIR
from webha.ground.user_text import read_user_text
from webha.run import failure, login, login_errors, order, outcome, pyinfra_patches, user_files
from webha.run.arguments import get_deploy_files, get_needed_nodes, get_raw_cli_data
from webha.run.connection import ignore_abandoned_channels
from webha.run.pyinfra_patches import get_cli_parameter
from webha.run.refusal import refuse_run
from webha.settings.ignored_names import find_ignored_assignments
from webha_node.system import hints
from webha_node.system.task_commands import NeededNodes

CLOUD_TASK_FILE, RESET_TASK_FILE = "cloud.py", "reset.py"  # these can work on the control machine alone


def configure() -> None:
    """Configure pyinfra to stop the whole run as soon as one node fails.

    No decision may be based on a partial view of the cluster. A command's ``Scope`` has the exceptions.
    Inventory and group data files that Python cannot read are rejected here, before pyinfra loads them.
    """
    files = list(user_files.find_data_files(get_cli_parameter("inventory") or "", get_cli_parameter("group_data")))
    problems = [user_files.describe_file_problem(path) for path in files]
    if any(problems):
        refuse_run(*filter(None, problems))
    for path in files:
        for warning in find_ignored_assignments(read_user_text(path)):
            logger.warning("Warning: %s, %s", path, warning)
    hints.set_inventory(get_cli_parameter("inventory") or hints.DEFAULT_INVENTORY)
    pyinfra_patches.accept_byte_order_marks()
    pyinfra_patches.parse_group_data_once()
    pyinfra_patches.install_fast_introspection()
    config.FAIL_PERCENT, config.CONNECT_TIMEOUT = login.get_fail_percent(), login.LOGIN_TIMEOUT_SECONDS
    if _needs_nodes():
        pyinfra_patches.CONNECT.wrap(lambda _original, state: order.advance_run(state, order.Moment.INVENTORY_LOADED))
        pyinfra_patches.EXECUTE.wrap(outcome.execute_and_verify)
    if get_needed_nodes() is NeededNodes.NONE:
        pyinfra_patches.SSH_LOGIN.wrap(login.connect_with_timeout)
    if get_needed_nodes() is NeededNodes.OTHERS:
        pyinfra_patches.SSH_LOGIN.wrap(login.connect_unless_evicted)
    pyinfra_patches.SSH_LOGIN.wrap(login_errors.connect_and_record_error)
    if not login_errors.can_read_password():
        pyinfra_patches.SUDO_RETRY.wrap(login_errors.run_without_sudo_prompt)
    ignore_abandoned_channels()
    outcome.require_completion()
    pyinfra_patches.wrap_error_display(failure.show_error)


def _needs_nodes() -> bool:
    """Return True if the run has one of the package's deploy files, and that file works on the nodes."""
    own_files = {"deploy.py", *(path.name for path in TASKS_DIR.glob("*.py"))} - {CLOUD_TASK_FILE}
    is_limited = get_cli_parameter("limit") or get_cli_parameter("exclude")
    if is_limited and get_raw_cli_data().get("layer", "").strip('"') == "cloud":
        own_files.discard(RESET_TASK_FILE)
    return not own_files.isdisjoint(get_deploy_files())
