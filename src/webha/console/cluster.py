"""Read the cluster's nodes and settings from its folder, without connecting to anything."""

from collections.abc import Sequence
from dataclasses import dataclass

from webha.console.ssh import InvalidSetupError, Login, UnsupportedNodeError
from webha.run.user_files import describe_file_problem, find_data_files
from webha.settings import conflicts, schema
lazy from webha.run.pyinfra_patches import load_inventory

_PYINFRA_ONLY_DATA = ("ssh_password", "_sudo_password", "_doas", "_su_user")


@dataclass(frozen=True)
class Cluster:
    """The settings, and how to log in to each node."""

    settings: schema.Settings
    logins: Sequence[Login]

    def select_site(self, name: str | None) -> schema.Settings:
        """Return the settings of the site that ``--site`` names."""
        try:
            return self.settings.select_sites(name)[0]
        except ValueError as error:
            position = "" if name else ", before the program's own arguments"
            raise InvalidSetupError(str(error) + position) from error

    def get_login(self, name: str) -> Login:
        if found := next((login for login in self.logins if login.name == name), None):
            return found
        raise InvalidSetupError(
            f"there is no node {name}: choose from {', '.join(login.name for login in self.logins)}"
        )


def load_cluster(inventory_file: str, assignments: Sequence[str]) -> Cluster:
    """Load the inventory and group_data as pyinfra does, with ``--data`` assignments. Raises ConsoleError."""
    texts = dict(assignment.split("=", 1) for assignment in assignments)
    if mistakes := list(filter(None, map(describe_file_problem, find_data_files(inventory_file, ())))):
        raise InvalidSetupError("; ".join(mistakes))
    inventory, overrides = load_inventory(inventory_file, texts)
    group = next((host.data.get("nodes_group") for host in inventory), None) or schema.Settings.nodes_group
    # pyinfra's host data has no type annotations.
    logins = [Login(host.name, host.data.dict()) for host in inventory.get_group(group, [])]  # type: ignore[no-untyped-call]
    if not logins:
        raise InvalidSetupError(f"{inventory_file} has no group {group!r} with the cluster's machines: add it")
    data = logins[0].data
    problems = schema.find_unknown_key_problems(overrides, {*data} - {*overrides})
    problems += schema.find_invalid_value_problems(data, texts)
    settings = schema.Settings(data, texts)
    if problems := problems or conflicts.find_setting_conflicts(settings):
        raise InvalidSetupError("; ".join(problems))
    if unsupported := [key for key in _PYINFRA_ONLY_DATA if data.get(key)]:
        raise UnsupportedNodeError(
            f"the inventory sets {unsupported[0]}, but this command needs a login by key, as root or with sudo and no "
            "password: see docs/install.md"
        )
    return Cluster(settings, logins)
