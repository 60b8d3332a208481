"""Checks for errors in clouds.yaml that openstacksdk silently ignores.

Each error is reported with its file, its line if known, and the reason.
"""

import json
import os
from collections.abc import Iterable, Mapping
from typing import Any

import yaml

_PASSWORD_AUTH_TYPES = ("password", "v3password", "v2password")
ENVIRONMENT_CLOUD = "envvars"  # openstacksdk's name for the cloud defined by the OS_* variables


def find_file_problems(cloud: str, paths: Iterable[str]) -> list[str]:
    """Return a message for each clouds.yaml file that cannot be read or parsed.

    ``paths`` is in openstacksdk's search order, and the search stops at the first valid file. If that file defines
    ``cloud``, no problems are returned.
    """
    problems: list[str] = []
    if cloud == ENVIRONMENT_CLOUD:
        return problems
    for path in paths:
        if not os.path.lexists(path):
            continue
        try:
            clouds = _load_clouds(path)
        except OSError as error:
            problems.append(f"{path} cannot be read: {error.strerror}")
        except yaml.MarkedYAMLError as error:
            line = f", line {error.problem_mark.line + 1}" if error.problem_mark else ""
            problems.append(f"{path}{line}: {error.problem or error}")
        except (ValueError, yaml.YAMLError) as error:
            problems.append(f"{path}: {' '.join(str(error).split())}")
        else:
            return [] if cloud in clouds else problems
    return problems


def find_quoting_problems(cloud: str, paths: Iterable[str]) -> list[str]:
    """Return a message for each ``auth`` value that YAML does not read as the text it appears to be.

    For example, YAML reads the unquoted password 0123456 as the number 42798.
    """
    path = next(filter(os.path.lexists, paths), "")
    if cloud == ENVIRONMENT_CLOUD or not path or path.endswith("json"):
        return []
    with open(path, encoding="utf-8") as file:  # # noqa: PTH123 (openstacksdk's paths are strings)
        literal_values = _get_auth_section(yaml.load(file, yaml.BaseLoader)["clouds"], cloud)  # # noqa: S506 (it builds only strings)
    return [
        f'{path}: {key} below auth is no text to YAML but something else: put it in quotes: {key}: "…"'
        for key, value in _get_auth_section(_load_clouds(path), cloud).items()
        if value is not None
        and (not isinstance(value, (str, int)) or str(value) != literal_values[key] or value is True)
    ]


def _get_auth_section(clouds: Mapping[str, Any], cloud: str) -> Mapping[str, Any]:
    entry = clouds.get(cloud)
    auth = entry.get("auth") if isinstance(entry, Mapping) else None
    return auth if isinstance(auth, Mapping) else {}


def is_password_missing(auth_type: str, auth: Mapping[str, Any]) -> bool:
    """Return True if a cloud entry uses password authentication but has no password.

    The clouds.yaml that the dashboard (Horizon) offers for download is like this.
    """
    return auth_type in _PASSWORD_AUTH_TYPES and not auth.get("password")


def _load_clouds(path: str) -> Mapping[str, Any]:
    with open(path, encoding="utf-8") as file:  # # noqa: PTH123 (openstacksdk's paths are strings)
        content = json.load(file) if path.endswith("json") else yaml.safe_load(file)
    clouds = content.get("clouds") if isinstance(content, Mapping) else None
    if not isinstance(clouds, Mapping):
        raise ValueError("it has no 'clouds:' with the clouds' names below it")  # # noqa: TRY004 (bad user input)
    return clouds
