"""What tasks/status.py says of nodes that were changed by hand, and that it then ends as a run that was refused."""

from datetime import UTC, datetime, timedelta

from webha.secrets import certificates

from .nodes import CONVERGED, answer, everywhere, refused

NAME = "www.gonzalonazareno.com"


def said(told=None):
    return refused("tasks/status.py", told, suite=CONVERGED)


def of_nodoha2(within="", **changed):
    return {"nodoha2": [answer("status", CONVERGED, within=within, **changed)]}


def test_nothing_of_that_is_said_of_nodes_as_they_were():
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


def test_a_node_without_a_firewall_or_with_other_rules():
    open_ = said(of_nodoha2("firewall", text="", loaded=("", 1)))
    assert "nodoha2: its database, volume and cluster are open to the whole network" in open_
    assert "its rules were flushed" not in open_
    assert "its rules were flushed from the kernel" in said(of_nodoha2("firewall", loaded=("", 1)))
    assert "nodoha2: somebody changed the firewall's rules" in said(of_nodoha2("firewall", in_force=("", 1)))


def test_a_unit_that_somebody_took_back():
    shown = "Type=forking\nActiveState=inactive\nSubState=dead\nUnitFileState=disabled"
    assert "nodoha2: apache2.service is not managed by Pacemaker" in said(of_nodoha2(handed=shown))


def test_a_page_of_another_site_at_the_virtual_ip():
    found = said(everywhere(answer("status", CONVERGED, page="200")))
    assert "http://10.0.0.250/ answers 200 with a page that is not this site's" in found


def test_a_certificate_that_ends_soon_differs_or_is_lost():
    now = datetime.now(UTC)
    old = certificates.issue_certificate(certificates.generate_ca("x", now), [NAME], now - timedelta(days=800))
    held = old[old.index("-----BEGIN CERTIFICATE-----") :]
    told = {"nodoha": [answer("status", CONVERGED, certificate=held)], **of_nodoha2(certificate="")}
    found = said(told)
    assert f"the certificate '{NAME}' expires in 2" in found
    assert "the site's certificates are not the other nodes'" in found
    assert "nodoha2: the site's key and certificate are not there" in found


def test_the_page_says_what_the_screen_says_and_a_place_without_a_folder_is_refused_before_any_question(tmp_path):
    page = tmp_path / "status.html"
    told = of_nodoha2("firewall", in_force=("", 1))
    screen = refused("tasks/status.py", told, suite=CONVERGED, html=str(page))
    words = "somebody changed the firewall&#x27;s rules"
    assert words.replace("&#x27;", "'") in screen
    assert words in page.read_text()
    missing = refused("tasks/status.py", told, suite=CONVERGED, html=str(tmp_path / "none/status.html"))
    assert "is not there" in missing
    assert "hosts" not in missing
