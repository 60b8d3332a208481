import io
import json
from dataclasses import replace

import pytest
from keystoneauth1 import exceptions as auth
from keystoneauth1.loading import Opt
from openstack import exceptions as sdk
from requests import Response
from requests import exceptions as http

from webha.cloud import neutron
from webha.cloud.decisions import NeutronRequest
from webha.cloud.state import parse_project

QUOTA = {"type": "OverQuota", "message": "Quota exceeded for resources: ['port'].", "detail": ""}


def build_response(status, body=None, text="", kind="application/json"):
    response = Response()
    response.status_code, response.reason, response.headers["content-type"] = status, "Reason", kind
    response._content = (text if body is None else json.dumps(body)).encode()
    return response


def build_error_response(status, kind="X", message="No.", **more):
    return build_response(status, {"NeutronError": {"type": kind, "message": message, "detail": ""} | more})


def to_exception(response):
    with pytest.raises(sdk.HttpException) as caught:
        sdk.raise_from_response(response)
    return caught.value


@pytest.mark.parametrize(
    ("error", "phrases"),
    [
        (sdk.ConfigException("Cloud lab was not found."), ["is not in clouds.yaml", "add it, or set openstack_cloud"]),
        (auth.Unauthorized("The request you have made requires\nauthentication."), ["correct them in clouds.yaml"]),
        (auth.MissingRequiredOptions([Opt("auth-url")]), ["incomplete entry in clouds.yaml", "auth_url"]),
        (sdk.ConfigException("Problem with auth"), ["incomplete entry in clouds.yaml", "Problem with auth"]),
        (auth.ConnectTimeout("Request to x timed out"), ["within 20 s", "Request to x timed out", "run this again"]),
        (auth.RequestTimeout("Slow"), ["within 20 s", "Slow", "run this again"]),
        (auth.ConnectFailure("No way to x:\n refused"), ["not reachable (No way to x: refused)", "run this again"]),
        (auth.EndpointNotFound("no network endpoint"), ["no network service in this region", "no network endpoint"]),
        pytest.param(
            sdk.ServiceDisabledException("network is disabled"),
            ["no network service in this region", "network is disabled"],
        ),
        (
            auth.ServiceUnavailable("Keystone is down"),
            ["has a server error", "Keystone is down", "when it has recovered"],
        ),
        (auth.SSLError("certificate verify failed"), ["fails: certificate verify failed"]),
        (OSError(2, "No such file", "/etc/ca.pem"), ["fails", "No such file", "/etc/ca.pem"]),
        (sdk.SDKException(""), ["fails: SDKException"]),
        (http.JSONDecodeError("Expecting value", "x", 0), ["fails: Expecting value"]),
        (
            to_exception(build_response(409, {"NeutronError": QUOTA})),
            [f"answered: {QUOTA['message']} What to do: free one, or ask"],
        ),
        (
            to_exception(build_error_response(412, "RevisionNumberConstraintFailed", "Port\nchanged.")),
            ["Port changed.", "run this again"],
        ),
        (to_exception(build_error_response(403, "PolicyNotAuthorized")), ["No.", "ask its administrator to"]),
        (
            to_exception(build_error_response(404, "ExternalGatewayForFloatingIPNotFound")),
            ["No.", "give the router", "a gateway"],
        ),
        (to_exception(build_error_response(409, "IpAddressAlreadyAllocated")), ["No.", "choose another vip"]),
        (
            to_exception(build_error_response(409, "Unheard", "Of that.")),
            ["answered: Of that. What to do: fix that, then run this again"],
        ),
        (
            to_exception(build_error_response(500, "OverQuota", "It\nfailed.")),
            ["has a server error (It failed.)", "when it has recovered"],
        ),
        (
            to_exception(build_response(503, text="<h1>Busy</h1>\n<p>x</p>", kind="text/html")),
            ["has a server error", "when it has recovered"],
        ),
        (to_exception(build_response(404, {"NeutronError": "gone"})), ["What to do: fix that"]),
        (to_exception(build_response(400, text="Bad\nrequest")), ["What to do: fix that"]),
        (to_exception(build_response(400, {"NeutronError": {"type": "X"}})), ["What to do: fix that"]),
        (sdk.HttpException("Never\nanswered"), ["answered: Never answered What to do"]),
    ],
)
def test_openstack_error_is_described_in_one_line_with_its_cause_and_any_known_remedy(error, phrases):
    message = neutron.describe_cloud_error(error, "lab")
    assert message.startswith("cloud 'lab' ")
    for phrase in phrases:
        assert phrase in message
    assert "\n" not in message
    assert "Traceback" not in message


@pytest.mark.parametrize("kind", neutron._REMEDIES)
def test_each_known_neutron_error_type_is_reported_with_its_remedy(kind):
    assert neutron.describe_cloud_error(to_exception(build_error_response(409, kind)), "lab").endswith(
        f"No. What to do: {neutron._REMEDIES[kind]}"
    )


class RecordingConnection:
    """A connection that returns prepared responses in order and records its requests."""

    def __init__(self, *responses):
        self.network, self.responses, self.sent = self, list(responses), []

    def request(self, path, verb, json=None, headers=None):
        self.sent.append((verb, path, json, headers))
        return self.responses.pop(0) if self.responses else build_response(200, {})

    def get(self, path, params):
        self.sent.append((path, params))
        return self.responses.pop(0)


def send(connection, *requests):
    neutron.send_requests(connection, json.loads(json.dumps([request.to_json() for request in requests])))


def build_put(name, **changes):
    return replace(NeutronRequest(f"set {name}", "PUT", f"/{name}", {"x": name}), **changes)


def test_neutron_requests_are_sent_in_order_and_each_is_printed(capsys):
    connection = RecordingConnection()
    send(connection, build_put("a", then=(build_put("b"), build_put("c", body=None))), build_put("d"))
    assert [path for _, path, *_ in connection.sent] == ["/a", "/b", "/c", "/d"]
    assert [body for *_, body, _ in connection.sent] == [{"x": "a"}, {"x": "b"}, None, {"x": "d"}]
    assert capsys.readouterr().out.splitlines() == ["set a", "set b", "set c", "set d"]


def test_id_of_a_created_neutron_resource_is_substituted_into_follow_up_requests():
    follow_up = build_put(
        "ports/{id}/tags/x", body={"rule": {"of": "{id}", "also": ["{id}"]}}, then=(build_put("again/{id}"),)
    )
    connection = RecordingConnection(
        build_response(201, {"port": {"id": "p-7", "name": "{id}"}}),
        build_response(200),
        build_response(200),
        build_response(200),
    )
    send(connection, NeutronRequest("make", "POST", "/ports", {"port": {}}, then=(follow_up, build_put("next/{id}"))))
    assert [path for _, path, *_ in connection.sent] == ["/ports", "/ports/p-7/tags/x", "/again/p-7", "/next/p-7"]
    assert connection.sent[1][2] == {"rule": {"of": "p-7", "also": ["p-7"]}}


@pytest.mark.parametrize(("revision", "headers"), [(None, {}), (0, "0"), (7, "7")])
def test_neutron_request_with_a_revision_number_sends_an_if_match_header(revision, headers):
    connection = RecordingConnection()
    send(connection, build_put("a", revision=revision))
    assert connection.sent[0][3] == (headers and {"If-Match": f"revision_number={headers}"})


def test_deleting_an_already_deleted_neutron_resource_is_not_an_error(capsys):
    connection = RecordingConnection(build_error_response(404))
    send(connection, NeutronRequest("remove a", "DELETE", "/a", then=(build_put("b"),)), build_put("c"))
    assert [path for _, path, *_ in connection.sent] == ["/a", "/b", "/c"]
    assert capsys.readouterr().out.splitlines() == ["remove a", "set b", "set c"]


@pytest.mark.parametrize(("verb", "status"), [("PUT", 404), ("POST", 404), ("DELETE", 409), ("PUT", 412), ("PUT", 500)])
def test_first_failed_neutron_request_stops_the_remaining_requests(capsys, verb, status):
    connection = RecordingConnection(build_response(200), build_error_response(status))
    with pytest.raises(sdk.HttpException):
        send(connection, build_put("a"), build_put("b", verb=verb, then=(build_put("c"),)), build_put("d"))
    assert [path for _, path, *_ in connection.sent] == ["/a", "/b"]
    assert capsys.readouterr().out == "set a\n"


def test_neutron_resource_listing_follows_pagination_links():
    links = [{"rel": "previous", "href": "http://c/0"}, {"rel": "next", "href": "http://c/2"}]
    first = {"security_groups": [{"id": 1}, {"id": 2}], "security_groups_links": links}
    last = {"security_groups": [{"id": 3}], "security_groups_links": links[:1]}
    connection = RecordingConnection(build_response(200, first), build_response(200, last))
    assert neutron._list_resources(connection, "security-groups", tags="t") == [{"id": 1}, {"id": 2}, {"id": 3}]
    assert connection.sent == [("/security-groups", {"tags": "t"}), (links[1]["href"], {})]


def test_forbidden_neutron_listing_raises_an_error_instead_of_returning_an_empty_list():
    with pytest.raises(sdk.ForbiddenException):
        neutron._list_resources(RecordingConnection(build_error_response(403)), "ports")


@pytest.mark.parametrize("verb", ["observe", "apply"])
def test_openstack_connection_failure_goes_to_stdout_for_queries_and_to_stderr_for_changes(monkeypatch, capsys, verb):
    def fail(**_arguments):
        raise auth.ConnectFailure("no way")

    monkeypatch.setattr(neutron, "connect", fail)
    for name, value in {"argv": ["webha.cloud.neutron", verb, "--cloud", "lab"], "stdin": io.StringIO("[]")}.items():
        monkeypatch.setattr(f"sys.{name}", value)
    for name in ("logging.disable", "warnings.simplefilter"):  # their effect would outlast this test
        monkeypatch.setattr(name, lambda *_arguments: None)
    assert neutron.main() == (1 if verb == "apply" else 0)
    captured = capsys.readouterr()
    message = captured.err.strip() if verb == "apply" else parse_project(captured.out).problem
    assert message == neutron.describe_cloud_error(auth.ConnectFailure("no way"), "lab")
