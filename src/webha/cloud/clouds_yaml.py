"""Checks for errors in clouds.yaml that openstacksdk silently ignores.

Each error is reported with its file, its line if known, and the reason.
"""

import json
import os
from collections.abc import Iterable, Mapping
from typing import Any, ClassVar

import yaml

_PASSWORD_AUTH_TYPES = ("password", "v3password", "v2password")
ENVIRONMENT_CLOUD = "envvars"  # openstacksdk's name for the cloud defined by the OS_* variables


class _LiteralLoader(yaml.SafeLoader):  # type: ignore[misc]  # PyYAML has no type information
    """A loader that resolves merge keys, but reads every plain value as the text it is."""

    yaml_implicit_resolvers: ClassVar = {"<": yaml.SafeLoader.yaml_implicit_resolvers["<"]}


def find_file_problems(cloud: str, paths: Iterable[str]) -> list[str]:
    """Return a message for each clouds.yaml file that cannot be read or parsed.

    ``paths`` is in openstacksdk's search order, and the search stops at the first valid file. If that file defines
    ``cloud``, the earlier files' problems are not returned.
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
            if not isinstance(clouds.get(cloud, {}), Mapping):
                return [f"{path} has nothing below {cloud}: indent auth and the other lines further than that name"]
            return [] if cloud in clouds else problems
    return problems


def find_quoting_problems(cloud: str, paths: Iterable[str]) -> list[str]:
    """Return a message for each ``auth`` value that YAML does not read as the text it appears to be.

    For example, YAML reads the unquoted password 0123456 as the number 42798.
    """
    path = next(filter(os.path.lexists, paths), "")
    if cloud == ENVIRONMENT_CLOUD or not path or path.endswith("json"):
        return []
    try:
        values = _get_auth_section(_load_clouds(path), cloud)
        literals = _get_auth_section(_load_clouds(path, _LiteralLoader), cloud)
    except OSError, ValueError, yaml.YAMLError:
        return []  # openstacksdk skips such a file
    return [
        f'{path}: {key} under auth is not a YAML string: put it in quotes: {key}: "…"'
        for key, value in values.items()
        if value is not None and (not isinstance(value, (str, int)) or str(value) != literals.get(key) or value is True)
    ]


def _get_auth_section(clouds: Mapping[str, Any], cloud: str) -> Mapping[str, Any]:
    entry = clouds.get(cloud)
    auth = entry.get("auth") if isinstance(entry, Mapping) else None
    return auth if isinstance(auth, Mapping) else {}


def describe_unknown_auth_key(cloud: str, error: str) -> str:
    """Explain keystoneauth's error about a key below ``auth`` that does not fit the entry's ``auth_type``."""
    key = error.partition("'")[2].partition("'")[0]
    if key.startswith("application_credential"):
        return f'cloud {cloud!r} has an application credential: add auth_type: "v3applicationcredential" beside auth'
    return f"cloud {cloud!r} has {key} below auth, which its auth_type does not take: correct or remove that line"


def is_password_missing(auth_type: str, auth: Mapping[str, Any]) -> bool:
    """Return True if a cloud entry uses password authentication but has no password.

    The clouds.yaml that the dashboard (Horizon) offers for download is like this.
    """
    return auth_type in _PASSWORD_AUTH_TYPES and not auth.get("password")


def _load_clouds(path: str, loader: type[yaml.SafeLoader] = yaml.SafeLoader) -> Mapping[str, Any]:
    with open(path, encoding="utf-8") as file:  # noqa: PTH123 (openstacksdk's paths are strings)
        content = json.load(file) if path.endswith("json") else yaml.load(file, loader)  # noqa: S506  # both loaders are safe
    clouds = content.get("clouds") if isinstance(content, Mapping) else None
    if not isinstance(clouds, Mapping):
        raise ValueError("the file has no 'clouds:' section with the clouds' names below it")  # noqa: TRY004 (bad user input)
    return clouds
