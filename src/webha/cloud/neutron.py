"""The Neutron client that the cloud facts and operations run on the control machine.

Usage: ``python -m webha.cloud.neutron observe|apply``.

openstacksdk handles the credentials: a named entry in clouds.yaml, or the OS_* variables under the name ``envvars``.
They are never passed to this program as arguments. Every error becomes one message with OpenStack's response and a
remedy. That includes a missing openstacksdk, which is an optional dependency because most clusters do not run on
OpenStack.
"""

import argparse
import json
import logging
import os
import signal
import sys
import warnings
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

try:
    from keystoneauth1 import exceptions as auth
    from openstack import connect
    from openstack import exceptions as sdk
    from openstack.config.loader import CONFIG_FILES, SECURE_FILES
    from openstack.connection import Connection

    from webha.cloud import clouds_yaml
except ModuleNotFoundError as error:
    if error.name not in ("keystoneauth1", "openstack"):
        raise
    SDK_INSTALLED = False
else:
    SDK_INSTALLED = True

SDK_MISSING_MESSAGE = (
    "openstacksdk is not installed on this machine, and the OpenStack step needs it: "
    "pip install 'openstacksdk>=4.27,<5' (for pipx and uv, see docs/openstack.md)"
)
PASSWORD_MISSING_MESSAGE = (
    "cloud {!r} has no password in clouds.yaml (the dashboard gives the file without one): add it there, below auth, "
    'as password: "…" '
    "(for envvars: set OS_PASSWORD)"
)
OPENRC_MISSING_MESSAGE = (
    'openstack_cloud is "envvars", but OS_AUTH_URL is not set: first run, in this shell, source ./openrc.sh'
)
QUERY_TIMEOUT_SECONDS = 120  # for all requests of one query
API_TIMEOUT_SECONDS = 20  # for each API request

_REMEDIES = {  # keyed by Neutron's error type
    "OverQuota": "free one, or ask the cloud's administrator for a larger quota",
    "ExternalGatewayForFloatingIPNotFound": (
        "give the router of the nodes' subnet a gateway in the external network, then run this again"
    ),
    "IpAddressInUse": "another project's machine may hold the address: choose another vip",
    "IpAddressAlreadyAllocated": "another project's machine may hold the address: choose another vip",
    "RevisionNumberConstraintFailed": "another client changed the resource at the same time: run this again",
    "RevisionNumberMismatch": "another client changed the resource at the same time: run this again",
    "PolicyNotAuthorized": "this cloud does not let the project do that: ask its administrator to allow it",
    "SecurityGroupInUse": "detach it from the ports that 'openstack port list --security-group ID' shows, and retry",
    "FloatingIPPortAlreadyAssociated": "run this again",
    "IpAddressGenerationFailure": "the network has no free address left: free one, or ask the cloud's administrator",
}


def describe_cloud_error(error: Exception, cloud: str) -> str:
    """Return a message that explains an OpenStack error and suggests a remedy."""
    message = " ".join(str(error).split())
    match error:
        case sdk.ServiceDisabledException() | auth.EndpointNotFound():
            explanation = (
                f"offers no network service in this region ({message}): is region_name in clouds.yaml one of its "
                "regions?"
            )
        case sdk.ConfigException() if "not a valid region" in message:
            explanation = f"has no such region: {message} Correct region_name in clouds.yaml"
        case sdk.ConfigException() if "was not found" in message:
            explanation = (
                "is not in clouds.yaml (of those in ., ~/.config/openstack and /etc/openstack only the first is "
                "read): add it, or set openstack_cloud"
            )
        case auth.Unauthorized():
            place = "OS_USERNAME and OS_PASSWORD" if cloud == clouds_yaml.ENVIRONMENT_CLOUD else "them in clouds.yaml"
            explanation = f"refuses the user or the password: correct {place}"
        case auth.MissingRequiredOptions() | sdk.ConfigException():
            explanation = f"has an incomplete entry in clouds.yaml: {message}"
        case auth.ConnectTimeout() | auth.RequestTimeout():
            explanation = (
                f"gave no answer within {API_TIMEOUT_SECONDS} s ({message}): check the network and firewalls between "
                "this machine and the cloud, then run this again"
            )
        case auth.ConnectFailure():
            explanation = f"is not reachable ({message}): check auth_url and the network, then run this again"
        case auth.HttpError() if error.http_status >= 500:  # noqa: PLR2004 (HTTP's server errors)
            explanation = f"has a server error ({message}): run this again when it has recovered"
        case sdk.HttpException():
            explanation = _describe_http_error(error, message)
        case _:
            explanation = f"fails: {message or type(error).__name__}"
    return f"cloud {cloud!r} {explanation}"


def _describe_http_error(error: sdk.HttpException, message: str) -> str:
    error_type = ""
    try:
        details = error.response.json()["NeutronError"] if error.response is not None else {}
        error_type, message = details["type"], " ".join(details["message"].split())
    except ValueError, KeyError, TypeError, AttributeError:
        pass
    if (error.status_code or 0) >= 500:  # noqa: PLR2004 (HTTP's server errors)
        return f"has a server error ({message}): run this again when it has recovered"
    if error_type == "PolicyNotAuthorized" and "floating_ip_address" in message:
        return (
            "does not let a project's member ask for a specific address, and the project does not have the one in "
            "floating_ip: correct it, or set floating_ip = None to allocate any"
        )
    return f"answered: {message} What to do: {_REMEDIES.get(error_type, 'fix that, then run this again')}"


def _list_resources(connection: Connection, resource_type: str, **query: Any) -> list[dict[str, Any]]:
    """Return all Neutron resources of one type, following the pagination links."""
    resources: list[dict[str, Any]] = []
    path: str | None = f"/{resource_type}"
    while path:
        response = connection.network.get(path, params=query)
        sdk.raise_from_response(response)
        key = resource_type.replace("-", "_")
        page = response.json()
        resources += page[key]
        path = next((link["href"] for link in page.get(f"{key}_links", ()) if link["rel"] == "next"), None)
        query = {}
    return resources


def query_project(
    connection: Connection, addresses: Sequence[str], tag: str, floating_ip: str | None, groups: bool
) -> dict[str, Any]:
    """Return Neutron's raw resource lists, as input for :func:`webha.cloud.state.parse_project`.

    Ports are limited to those that have one of ``addresses``, ``tag`` or the tag of an address pair, and the one
    associated with ``floating_ip``. Security groups are listed only if ``groups`` is true.
    """
    tag_filter = {"tags-any": ",".join([tag, *(f"{tag}-pair-{address}" for address in addresses)])}
    address_filter = {"fixed_ips": [f"ip_address={address}" for address in addresses]}
    connection.network.get_endpoint()  # authenticate once, before the parallel requests
    with ThreadPoolExecutor() as pool:
        tagged_ports = pool.submit(_list_resources, connection, "ports", **tag_filter)
        address_ports = pool.submit(_list_resources, connection, "ports", **address_filter)
        networks = pool.submit(_list_resources, connection, "networks", fields=["id", "name", "router:external"])
        subnets = pool.submit(_list_resources, connection, "subnets", fields=["id", "network_id", "cidr"])
        floating = pool.submit(_list_resources, connection, "floatingips")
        security_groups = pool.submit(_list_resources, connection, "security-groups") if groups else None
        ports = {port["id"]: port for port in [*address_ports.result(), *tagged_ports.result()]}
        for floating_entry in floating.result():
            port_id = floating_entry["port_id"]
            if floating_entry["floating_ip_address"] == floating_ip and port_id and port_id not in ports:
                ports |= {port["id"]: port for port in _list_resources(connection, "ports", id=port_id)}
    return {
        "networks": networks.result(),
        "subnets": subnets.result(),
        "ports": [*ports.values()],
        "floatingips": floating.result(),
        "security_groups": security_groups.result() if security_groups else [],
    }


def send_requests(connection: Connection, requests: Iterable[dict[str, Any]], created_id: str = "") -> None:
    """Send the requests in order and print the description of each one that succeeds.

    The first failure raises an exception. ``created_id`` replaces ``{id}`` in follow-up requests.
    """
    for request in requests:
        headers = {} if request["revision"] is None else {"If-Match": f"revision_number={request['revision']}"}
        body = json.loads(json.dumps(request["body"]).replace("{id}", created_id))
        response = connection.network.request(
            request["path"].replace("{id}", created_id), request["verb"], json=body, headers=headers
        )
        already_gone = request["verb"] == "DELETE" and response.status_code == 404  # noqa: PLR2004 (HTTP's "not found")
        if not already_gone:
            sdk.raise_from_response(response)
        print(request["says"], flush=True)
        if request["then"]:
            resource_id = next(iter(response.json().values()))["id"] if request["verb"] == "POST" else created_id
            send_requests(connection, request["then"], resource_id)


def main() -> int:  # noqa: PLR0911  # one return for each way to fail
    """Run the ``observe`` or ``apply`` command and return the exit code.

    If ``apply`` fails, the message goes to standard error and the exit code is 1. If ``observe`` fails, the message is
    printed as JSON and the exit code is 0.
    """
    logging.disable()
    warnings.simplefilter("ignore")
    parser = argparse.ArgumentParser(prog="webha.cloud.neutron", description=__doc__)
    parser.add_argument("verb", choices=("observe", "apply"))
    parser.add_argument("--cloud", required=True)
    parser.add_argument("--addresses", default="")
    parser.add_argument("--tag", default="")
    parser.add_argument("--floating-ip")
    parser.add_argument("--groups", action="store_true")
    args = parser.parse_args()
    if not SDK_INSTALLED:
        return _report_failure(args.verb, SDK_MISSING_MESSAGE)
    config_override = os.environ.get("OS_CLIENT_CONFIG_FILE")
    paths = [config_override, *CONFIG_FILES] if config_override else CONFIG_FILES
    if file_problems := clouds_yaml.find_file_problems(args.cloud, paths):
        return _report_failure(
            args.verb, f"cannot load cloud {args.cloud!r}: {'; '.join(file_problems)}. Fix that, then run this again"
        )
    if args.cloud == clouds_yaml.ENVIRONMENT_CLOUD and not os.environ.get("OS_AUTH_URL"):
        return _report_failure(args.verb, OPENRC_MISSING_MESSAGE)
    secure_paths = [os.environ.get("OS_CLIENT_SECURE_FILE", ""), *SECURE_FILES]
    quoting_problems = clouds_yaml.find_quoting_problems(args.cloud, paths)
    quoting_problems += clouds_yaml.find_quoting_problems(args.cloud, secure_paths)
    if quoting_problems:
        return _report_failure(args.verb, f"cannot log in to cloud {args.cloud!r}: {'; '.join(quoting_problems)}")
    try:
        connection = connect(cloud=args.cloud, app_name="pyinfra-webha", api_timeout=API_TIMEOUT_SECONDS)
        entry = connection.config.config
        if clouds_yaml.is_password_missing(str(entry.get("auth_type")), entry.get("auth") or {}):
            return _report_failure(args.verb, PASSWORD_MISSING_MESSAGE.format(args.cloud))
        if args.verb == "apply":
            send_requests(connection, json.load(sys.stdin))
        else:
            addresses = args.addresses.split(",")
            print(json.dumps(query_project(connection, addresses, args.tag, args.floating_ip, args.groups)))
    except TypeError as error:  # keystoneauth's reply to a key below auth that the auth_type does not have
        if "unexpected keyword argument" not in str(error):
            raise
        return _report_failure(args.verb, clouds_yaml.describe_unknown_auth_key(args.cloud, str(error)))
    except (sdk.SDKException, auth.ClientException, OSError) as error:
        return _report_failure(args.verb, describe_cloud_error(error, args.cloud))
    return 0


def _report_failure(verb: str, message: str) -> int:
    if verb == "apply":
        print(message, file=sys.stderr)
        return 1
    print(json.dumps({"problem": message}))
    return 0


def _abort_query(_signal_number: int, _frame: object) -> None:
    _report_failure("observe", f"OpenStack did not answer within {QUERY_TIMEOUT_SECONDS} s: run this again")
    sys.stdout.flush()
    os._exit(0)  # sys.exit would wait for the threads that hang


if __name__ == "__main__":
    if sys.argv[1:2] == ["observe"]:
        signal.signal(signal.SIGALRM, _abort_query)
        signal.alarm(QUERY_TIMEOUT_SECONDS)
    sys.exit(main())
