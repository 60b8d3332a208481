"""What tasks/status.py says of nodes that were changed by hand, and that it then ends as a run that was refused."""

from datetime import UTC, datetime, timedelta

from webha.secrets import certificates

from .nodes import CONVERGED, answer, everywhere, refused

NAME = "www.gonzalonazareno.com"


def said(told=None):
    return refused("tasks/status.py", told, suite=CONVERGED)


def of_nodoha2(within="", **changed):
    return {"nodoha2": [answer("status", CONVERGED, within=within, **changed)]}


def test_status_reports_no_firewall_page_or_certificate_problem_for_unmodified_nodes():
    """What is said comes of one node's answers in the place of all."""
    found = said()
    for words in (
        "open to the whole network",
        "somebody changed the firewall's rules",
        "handed",
        "not this site's",
        "certificate",
    ):
        assert words not in found


def test_status_reports_a_missing_flushed_or_modified_firewall():
    open_ = said(of_nodoha2("firewall", text="", loaded=("", 1)))
    assert "nodoha2: its database, volume and cluster are open to the whole network" in open_
    assert "its rules were flushed" not in open_
    assert "its rules were flushed from the kernel" in said(of_nodoha2("firewall", loaded=("", 1)))
    assert "nodoha2: somebody changed the firewall's rules" in said(of_nodoha2("firewall", in_force=("", 1)))


def test_status_reports_an_apache_service_that_pacemaker_no_longer_manages():
    shown = "Type=forking\nActiveState=inactive\nSubState=dead\nUnitFileState=disabled"
    assert "nodoha2: apache2.service is not managed by Pacemaker" in said(of_nodoha2(handed=shown))


def test_status_reports_that_the_virtual_ip_serves_another_sites_page():
    found = said(everywhere(answer("status", CONVERGED, page="200")))
    assert "http://10.0.0.250/ answers 200 with a page that is not this site's" in found


def test_status_reports_an_expiring_mismatched_or_missing_site_certificate():
    now = datetime.now(UTC)
    old = certificates.issue_certificate(certificates.generate_ca("x", now), [NAME], now - timedelta(days=800))
    held = old[old.index("-----BEGIN CERTIFICATE-----") :]
    told = {"nodoha": [answer("status", CONVERGED, certificate=held)], **of_nodoha2(certificate="")}
    found = said(told)
    assert f"the certificate '{NAME}' expires in 2" in found
    assert "the site's certificates are not the other nodes'" in found
    assert "nodoha2: the site's key and certificate are not there" in found


def test_status_html_report_shows_the_same_problem_as_the_screen_and_needs_an_existing_directory(tmp_path):
    page = tmp_path / "status.html"
    told = of_nodoha2("firewall", in_force=("", 1))
    screen = refused("tasks/status.py", told, suite=CONVERGED, html=str(page))
    words = "somebody changed the firewall&#x27;s rules"
    assert words.replace("&#x27;", "'") in screen
    assert words in page.read_text()
    missing = refused("tasks/status.py", told, suite=CONVERGED, html=str(tmp_path / "none/status.html"))
    assert "is not there" in missing
    assert "hosts" not in missing
