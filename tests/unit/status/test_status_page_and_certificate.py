"""The status of the front page and of the site's certificate: on disk, as Apache serves it, and near expiry."""

from dataclasses import replace
from datetime import timedelta

import pytest

from webha.cluster.state import PageResponse
from webha.secrets.certificates import issue_certificate, parse_pem_certificates
from webha.status.decisions import build_report
from webha.status.facts import Status

from ..captured_facts import CONVERGED
from .healthy_stack import AUTHORITY, CERTIFICATE, EXPECTED, NOW, VIP, A, B, expecting, found, with_
from .test_status_fact import answered

OTHER = tuple(parse_pem_certificates(issue_certificate(AUTHORITY, ["www.example.org"], NOW)))
OLD = tuple(parse_pem_certificates(issue_certificate(AUTHORITY, ["www.example.org"], NOW - timedelta(days=800))))


@pytest.mark.parametrize(
    ("said", "page"),
    [
        ("000 ", PageResponse(0)),
        ("503 hacloud", PageResponse(503, "hacloud")),
        ("200 ", PageResponse(200)),
        ("", None),
        ("sh: 1: curl: not found", None),
    ],
)
def test_status_fact_parses_the_http_code_and_site_name_from_curls_output(said, page):
    assert Status().process(answered(CONVERGED[0], page=(said, 0))).vip.page == page


@pytest.mark.parametrize(
    ("said", "status", "certificate"),
    [("", 0, ()), ("", 2, None), ("-----BEGIN CERTIFICATE-----\nhalf", 0, None), ("what nobody expects", 0, None)],
)
def test_status_fact_distinguishes_a_missing_certificate_from_an_unreadable_one(said, status, certificate):
    assert Status().process(answered(CONVERGED[0], certificate=(said, status))).apache.certificate == certificate


@pytest.mark.parametrize(
    ("page", "words"),
    [(PageResponse(0, None), "does not answer"), (PageResponse(503, "hacloud"), "answers 503"), (None, "unknown")],
)
def test_status_reports_a_failing_https_page_unless_https_is_off(page, words):
    ((said,),) = found(with_(B, secure=page)).values()
    assert said.startswith(f"{B}: ")
    assert words in said
    assert f"https://{VIP}/" in said
    assert found(with_(B, secure=page, certificate=()), expecting(https="off")) == {}


def test_status_reports_an_unreadable_missing_mismatched_or_expiring_certificate():
    assert found(with_(A, certificate=None)) == {"apache": [f"{A}: unknown, cannot read the site's certificate"]}
    said = found(with_(B, certificate=OLD, served=OLD))["apache"]
    assert said[0] == f"{B}: the site's certificates are not the other nodes': run tasks/apache.py"
    assert said[1].startswith("the certificate 'www.example.org' expires in 23 days")
    assert "are not there" in found(with_(certificate=()))["apache"][0]


def test_status_reports_that_apache_serves_a_different_certificate_than_the_one_on_disk():
    assert found(with_(B, served=OTHER)) == {
        "apache": [f"{B}: Apache serves another certificate than the one on disk: run tasks/apache.py"]
    }
    assert found(with_(B, served=CERTIFICATE)) == {}
    assert found(with_(B, served=None)) == {}  # the page check reports whether HTTPS answers


@pytest.mark.parametrize("public", [True, False])
def test_missing_certificate_chain_is_a_problem_for_a_public_ca_and_a_note_for_a_private_one(public):
    alone = (replace(CERTIFICATE[0], public=public),)
    theirs = expecting(https="files")
    judged = build_report(with_(certificate=alone, served=alone), theirs).layers["apache"]
    said = "; ".join(judged.problems) if public else judged.state
    assert "which is not in the file https_certificate" in said
    assert said.count("name fullchain.pem instead of cert.pem") == 1
    assert judged.healthy is not public
    chain = (*alone, *parse_pem_certificates(AUTHORITY))
    judged = build_report(with_(certificate=chain, served=chain), theirs).layers["apache"]
    assert (judged.problems, "fullchain" in judged.state) == ((), False)
    assert "fullchain" not in build_report(with_(certificate=alone, served=alone), EXPECTED).layers["apache"].state
