"""What tasks/status.py reports about nodes that were changed by hand. The run then fails."""

from datetime import UTC, datetime, timedelta

from webha.secrets import certificates

from .nodes import CONVERGED, answer, on_all_nodes, refused

NAME = "www.gonzalonazareno.com"


def run_status(answers=None):
    return refused("tasks/status.py", answers, suite=CONVERGED, backups=False)


def status_on_nodoha2(within="", **changed):
    return {"nodoha2": [answer("status", CONVERGED, within=within, **changed)]}


def test_status_reports_no_problem_with_the_firewall_front_page_or_certificate_on_unmodified_nodes():
    """The status still fails, because all nodes replay the answers of one node."""
    output = run_status()
    for phrase in (
        "open to the whole network",
        "somebody changed the firewall's rules",
        "handed",
        "not this site's",
        "certificate",
    ):
        assert phrase not in output


def test_status_reports_a_missing_flushed_or_modified_firewall():
    output = run_status(status_on_nodoha2("firewall", text="", loaded=("", 1)))
    assert "nodoha2: its database, volume and cluster are open to the whole network" in output
    assert "its rules were flushed" not in output
    assert "its rules were flushed from the kernel" in run_status(status_on_nodoha2("firewall", loaded=("", 1)))
    assert "nodoha2: somebody changed the firewall's rules" in run_status(
        status_on_nodoha2("firewall", in_force=("", 1))
    )


def test_status_reports_an_apache_service_that_pacemaker_no_longer_manages():
    unit_state = "Type=forking\nActiveState=inactive\nSubState=dead\nUnitFileState=disabled"
    assert "nodoha2: apache2.service is not managed by Pacemaker" in run_status(status_on_nodoha2(handed=unit_state))


def test_status_reports_that_the_virtual_ip_serves_another_sites_page():
    output = run_status(on_all_nodes(answer("status", CONVERGED, page="200")))
    assert "http://10.0.0.250/ answers 200 with a page that is not this site's" in output


def test_status_reports_an_expiring_mismatched_or_missing_site_certificate():
    now = datetime.now(UTC)
    old = certificates.issue_certificate(certificates.generate_ca("x", now), [NAME], now - timedelta(days=800))
    certificate = old[old.index("-----BEGIN CERTIFICATE-----") :]
    answers = {"nodoha": [answer("status", CONVERGED, certificate=certificate)], **status_on_nodoha2(certificate="")}
    output = run_status(answers)
    assert f"the certificate '{NAME}' expires in 2" in output
    assert "the site's certificates differ from those on the other nodes" in output
    assert "nodoha2: the site's key and certificate are not there" in output


def test_status_html_report_shows_the_same_problem_as_the_screen_and_needs_an_existing_directory(tmp_path):
    page = tmp_path / "status.html"
    answers = status_on_nodoha2("firewall", in_force=("", 1))
    programs = {"node.pyz traffic": "[]"}
    screen = refused("tasks/status.py", answers, suite=CONVERGED, programs=programs, backups=False, html=str(page))
    phrase = "somebody changed the firewall&#x27;s rules"
    assert phrase.replace("&#x27;", "'") in screen
    assert phrase in page.read_text()
    missing = refused(
        "tasks/status.py", answers, suite=CONVERGED, backups=False, html=str(tmp_path / "none/status.html")
    )
    assert "is not there" in missing
    assert "hosts" not in missing
