"""The nodes' certificates last as long as the CA, and the CA can be replaced before and after its end."""

import time

import pytest

from tests.short_certificates import change_expiry
from webha.secrets import certificates, keys, rotation
from webha.secrets.decisions import find_node_certificate_problems
from webha_node.system.hints import TaskHint

from .test_rotation import NODES, SETTINGS, folder

__all__ = ["folder"]
DAY = 86400


def read_end(path) -> float:
    return certificates.parse_pem_certificates(path.read_text())[0].ends


def expire_in(folder, pattern: str, days: float) -> None:
    expires_at = time.time() + days * DAY
    for path in folder.glob(pattern):
        path.write_text(change_expiry(path.read_text(), (folder / "ca.pem").read_text(), expires_at))


def test_node_certificate_ends_with_the_ca_and_the_sites_after_825_days(folder):
    assert read_end(folder / "node-a.pem") == read_end(folder / "ca.pem")
    assert 823 < (read_end(folder / "site.pem") - time.time()) / DAY < 825


@pytest.mark.parametrize("is_deploy", [True, False])
def test_only_a_deploy_extends_the_node_certificate_of_an_earlier_version(folder, is_deploy):
    expire_in(folder, "node-a.pem", 800)
    first = keys.get_or_issue_node_certificate(NODES[0], "hacloud", extend=is_deploy)
    assert (read_end(folder / "node-a.pem") == read_end(folder / "ca.pem")) == is_deploy
    assert keys.get_or_issue_node_certificate(NODES[0], "hacloud", extend=is_deploy) == first


def test_deploy_in_the_last_days_of_the_ca_keeps_the_certificates(folder):
    expire_in(folder, "*.pem", 10)
    before = (folder / "node-a.pem").read_text()
    assert keys.get_or_issue_node_certificate(NODES[0], "hacloud", extend=True).pair == before


def test_deploy_after_the_end_of_the_ca_names_the_rotation(folder):
    expire_in(folder, "*.pem", -0.5)
    with pytest.raises(ValueError, match=r"CA expired on .*part=ca"):
        keys.get_or_issue_node_certificate(NODES[0], "hacloud")


@pytest.mark.parametrize(("days", "stage_count"), [(10, 3), (-0.5, 1)])
def test_ca_can_be_rotated_shortly_before_and_after_its_end(folder, days, stage_count):
    expire_in(folder, "*.pem", days)
    stages = rotation.prepare_stages("ca", NODES, SETTINGS)
    assert len(stages) == stage_count
    assert read_end(stages[-1].folder / "node-a.pem") > time.time() + 3600 * DAY


@pytest.mark.parametrize(("days", "codes"), [(91, []), (89, ["node-certificate"]), (-1, ["node-certificate-expired"])])
def test_status_warns_ninety_days_before_a_node_certificate_ends(folder, days, codes):
    chain = certificates.parse_pem_certificates((folder / "node-a.pem").read_text())
    problems = find_node_certificate_problems({"a": chain}, TaskHint("galera"), chain[0].ends - days * DAY)
    assert [problem.code for problem in problems] == codes
