"""The status of the front page and of the site's certificate: on disk, as Apache serves it, and near expiry."""

from dataclasses import replace
from datetime import timedelta

import pytest

from webha.cluster.state import PageResponse
from webha.secrets.certificates import issue_certificate, parse_pem_certificates
from webha.status.decisions import build_report
from webha.status.facts import Status

from ..captured_facts import CONVERGED
from .healthy_stack import (
    CA,
    CERTIFICATE,
    EXPECTED,
    NOW,
    VIP,
    A,
    B,
    build_expected_stack,
    build_nodes_with,
    find_problems_by_layer,
)
from .test_status_fact import build_status_output

OTHER = tuple(parse_pem_certificates(issue_certificate(CA, ["www.example.org"], NOW)))
OLD = tuple(parse_pem_certificates(issue_certificate(CA, ["www.example.org"], NOW - timedelta(days=800))))


@pytest.mark.parametrize(
    ("output", "page"),
    [
        ("000 ", PageResponse(0)),
        ("503 hacloud", PageResponse(503, "hacloud")),
        ("200 ", PageResponse(200)),
        ("", None),
        ("sh: 1: curl: not found", None),
    ],
)
def test_status_parses_the_http_code_and_site_name_from_curls_output(output, page):
    assert Status().process(build_status_output(CONVERGED[0], page=(output, 0))).vip.page == page


@pytest.mark.parametrize(
    ("output", "status", "certificate"),
    [("", 0, ()), ("", 2, None), ("-----BEGIN CERTIFICATE-----\nhalf", 0, None), ("what nobody expects", 0, None)],
)
def test_status_fact_distinguishes_a_missing_certificate_from_an_unreadable_one(output, status, certificate):
    assert (
        Status().process(build_status_output(CONVERGED[0], certificate=(output, status))).apache.certificate
        == certificate
    )


@pytest.mark.parametrize(
    ("page", "message"),
    [(PageResponse(0, None), "does not answer"), (PageResponse(503, "hacloud"), "answers 503"), (None, "unknown")],
)
def test_status_reports_a_failing_https_page_unless_https_is_off(page, message):
    ((problem,),) = find_problems_by_layer(build_nodes_with(B, secure=page)).values()
    assert problem.startswith(f"{B}: ")
    assert message in problem
    assert f"https://{VIP}/" in problem
    assert (
        find_problems_by_layer(build_nodes_with(B, secure=page, certificate=()), build_expected_stack(https="off"))
        == {}
    )


def test_status_reports_an_unreadable_missing_mismatched_or_expiring_certificate():
    assert find_problems_by_layer(build_nodes_with(A, certificate=None)) == {
        "apache": [f"{A}: unknown, cannot read the site's certificate: ls -l /etc/apache2/webha-site.pem"]
    }
    problems = find_problems_by_layer(build_nodes_with(B, certificate=OLD, served=OLD))["apache"]
    assert problems[0] == f"{B}: the site's certificates differ from those on the other nodes: run tasks/apache.py"
    assert problems[1].startswith("the certificate 'www.example.org' expires in 23 days")
    assert "are not there" in find_problems_by_layer(build_nodes_with(certificate=()))["apache"][0]


def test_status_reports_that_apache_serves_a_different_certificate_than_the_one_on_disk():
    assert find_problems_by_layer(build_nodes_with(B, served=OTHER)) == {
        "apache": [f"{B}: Apache serves another certificate than the one on disk: run tasks/apache.py"]
    }
    assert find_problems_by_layer(build_nodes_with(B, served=CERTIFICATE)) == {}
    assert (
        find_problems_by_layer(build_nodes_with(B, served=None)) == {}
    )  # the page check reports whether HTTPS answers


@pytest.mark.parametrize("public", [True, False])
def test_missing_certificate_chain_is_a_problem_for_a_public_ca_and_a_note_for_a_private_one(public):
    leaf_only = (replace(CERTIFICATE[0], public=public),)
    expected = build_expected_stack(https="files")
    layer = build_report(build_nodes_with(certificate=leaf_only, served=leaf_only), expected).layers["apache"]
    text = "; ".join(layer.problems) if public else layer.state
    assert "which is not in the file https_certificate" in text
    assert text.count("name fullchain.pem instead of cert.pem") == 1
    assert layer.healthy is not public
    chain = (*leaf_only, *parse_pem_certificates(CA))
    layer = build_report(build_nodes_with(certificate=chain, served=chain), expected).layers["apache"]
    assert (layer.problems, "fullchain" in layer.state) == ((), False)
    assert (
        "fullchain"
        not in build_report(build_nodes_with(certificate=leaf_only, served=leaf_only), EXPECTED).layers["apache"].state
    )
