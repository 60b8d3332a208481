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


def answer(status, body=None, text="", kind="application/json"):
    done = Response()
    done.status_code, done.reason, done.headers["content-type"] = status, "Reason", kind
    done._content = (text if body is None else json.dumps(body)).encode()
    return done


def refused(status, kind="X", message="No.", **more):
    return answer(status, {"NeutronError": {"type": kind, "message": message, "detail": ""} | more})


def raised(response):
    with pytest.raises(sdk.HttpException) as caught:
        sdk.raise_from_response(response)
    return caught.value


@pytest.mark.parametrize(
    ("error", "words"),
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
        (raised(answer(409, {"NeutronError": QUOTA})), [f"answered: {QUOTA['message']} What to do: free one, or ask"]),
        (raised(refused(412, "RevisionNumberConstraintFailed", "Port\nchanged.")), ["Port changed.", "run this again"]),
        (raised(refused(403, "PolicyNotAuthorized")), ["No.", "ask its administrator to"]),
        (raised(refused(404, "ExternalGatewayForFloatingIPNotFound")), ["No.", "give the router", "a gateway"]),
        (raised(refused(409, "IpAddressAlreadyAllocated")), ["No.", "choose another vip"]),
        (raised(refused(409, "Unheard", "Of that.")), ["answered: Of that. What to do: fix that, then run this again"]),
        (
            raised(refused(500, "OverQuota", "It\nfailed.")),
            ["has a server error (It failed.)", "when it has recovered"],
        ),
        (
            raised(answer(503, text="<h1>Busy</h1>\n<p>x</p>", kind="text/html")),
            ["has a server error", "when it has recovered"],
        ),
        (raised(answer(404, {"NeutronError": "gone"})), ["What to do: fix that"]),
        (raised(answer(400, text="Bad\nrequest")), ["What to do: fix that"]),
        (raised(answer(400, {"NeutronError": {"type": "X"}})), ["What to do: fix that"]),
        (sdk.HttpException("Never\nanswered"), ["answered: Never answered What to do"]),
    ],
)
def test_openstack_error_is_described_in_one_line_with_its_cause_and_any_known_remedy(error, words):
    sentence = neutron.describe_cloud_error(error, "lab")
    assert sentence.startswith("cloud 'lab' ")
    for word in words:
        assert word in sentence
    assert "\n" not in sentence
    assert "Traceback" not in sentence


@pytest.mark.parametrize("kind", neutron._REMEDIES)
def test_each_known_neutron_error_type_is_reported_with_its_remedy(kind):
    assert neutron.describe_cloud_error(raised(refused(409, kind)), "lab").endswith(
        f"No. What to do: {neutron._REMEDIES[kind]}"
    )


class Recorder:
    """A connection that answers in turn and remembers what it was asked."""

    def __init__(self, *answers):
        self.network, self.answers, self.asked = self, list(answers), []

    def request(self, path, verb, json=None, headers=None):
        self.asked.append((verb, path, json, headers))
        return self.answers.pop(0) if self.answers else answer(200, {})

    def get(self, path, params):
        self.asked.append((path, params))
        return self.answers.pop(0)


def apply(connection, *requests):
    neutron.send_requests(connection, json.loads(json.dumps([one.to_json() for one in requests])))


def put(name, **changes):
    return replace(NeutronRequest(f"set {name}", "PUT", f"/{name}", {"x": name}), **changes)


def test_neutron_requests_are_sent_in_order_and_each_is_printed(capsys):
    connection = Recorder()
    apply(connection, put("a", then=(put("b"), put("c", body=None))), put("d"))
    assert [path for _, path, *_ in connection.asked] == ["/a", "/b", "/c", "/d"]
    assert [body for *_, body, _ in connection.asked] == [{"x": "a"}, {"x": "b"}, None, {"x": "d"}]
    assert capsys.readouterr().out.splitlines() == ["set a", "set b", "set c", "set d"]


def test_id_of_a_created_neutron_resource_is_substituted_into_follow_up_requests():
    of_it = put("ports/{id}/tags/x", body={"rule": {"of": "{id}", "also": ["{id}"]}}, then=(put("again/{id}"),))
    connection = Recorder(answer(201, {"port": {"id": "p-7", "name": "{id}"}}), answer(200), answer(200), answer(200))
    apply(connection, NeutronRequest("make", "POST", "/ports", {"port": {}}, then=(of_it, put("next/{id}"))))
    assert [path for _, path, *_ in connection.asked] == ["/ports", "/ports/p-7/tags/x", "/again/p-7", "/next/p-7"]
    assert connection.asked[1][2] == {"rule": {"of": "p-7", "also": ["p-7"]}}


@pytest.mark.parametrize(("revision", "headers"), [(None, {}), (0, "0"), (7, "7")])
def test_neutron_request_with_a_revision_number_sends_an_if_match_header(revision, headers):
    connection = Recorder()
    apply(connection, put("a", revision=revision))
    assert connection.asked[0][3] == (headers and {"If-Match": f"revision_number={headers}"})


def test_deleting_an_already_deleted_neutron_resource_is_not_an_error(capsys):
    connection = Recorder(refused(404))
    apply(connection, NeutronRequest("remove a", "DELETE", "/a", then=(put("b"),)), put("c"))
    assert [path for _, path, *_ in connection.asked] == ["/a", "/b", "/c"]
    assert capsys.readouterr().out.splitlines() == ["remove a", "set b", "set c"]


@pytest.mark.parametrize(("verb", "status"), [("PUT", 404), ("POST", 404), ("DELETE", 409), ("PUT", 412), ("PUT", 500)])
def test_first_failed_neutron_request_stops_the_remaining_requests(capsys, verb, status):
    connection = Recorder(answer(200), refused(status))
    with pytest.raises(sdk.HttpException):
        apply(connection, put("a"), put("b", verb=verb, then=(put("c"),)), put("d"))
    assert [path for _, path, *_ in connection.asked] == ["/a", "/b"]
    assert capsys.readouterr().out == "set a\n"


def test_neutron_resource_listing_follows_pagination_links():
    links = [{"rel": "previous", "href": "http://c/0"}, {"rel": "next", "href": "http://c/2"}]
    first = {"security_groups": [{"id": 1}, {"id": 2}], "security_groups_links": links}
    last = {"security_groups": [{"id": 3}], "security_groups_links": links[:1]}
    connection = Recorder(answer(200, first), answer(200, last))
    assert neutron._list_resources(connection, "security-groups", tags="t") == [{"id": 1}, {"id": 2}, {"id": 3}]
    assert connection.asked == [("/security-groups", {"tags": "t"}), (links[1]["href"], {})]


def test_forbidden_neutron_listing_raises_an_error_instead_of_returning_an_empty_list():
    with pytest.raises(sdk.ForbiddenException):
        neutron._list_resources(Recorder(refused(403)), "ports")


@pytest.mark.parametrize("verb", ["observe", "apply"])
def test_openstack_connection_failure_goes_to_stdout_for_queries_and_to_stderr_for_changes(monkeypatch, capsys, verb):
    def fail(**_given):
        raise auth.ConnectFailure("no way")

    monkeypatch.setattr(neutron, "connect", fail)
    for name, value in {"argv": ["webha.cloud.neutron", verb, "--cloud", "lab"], "stdin": io.StringIO("[]")}.items():
        monkeypatch.setattr(f"sys.{name}", value)
    for name in ("logging.disable", "warnings.simplefilter"):  # they would last for all tests to come
        monkeypatch.setattr(name, lambda *_given: None)
    assert neutron.main() == (1 if verb == "apply" else 0)
    said = capsys.readouterr()
    sentence = said.err.strip() if verb == "apply" else parse_project(said.out).problem
    assert sentence == neutron.describe_cloud_error(auth.ConnectFailure("no way"), "lab")
