"""The operations for Apache's sites, its reload and its handover to Pacemaker."""

import hashlib
from dataclasses import replace

from webha.apache import operations as apache
from webha.apache.facts import Apache
from webha.apache.state import ApacheState
from webha.machine.facts import Files
from webha.machine.operations import File
from webha.machine.state import FileState

from ..stubs import execute_operation

ABSENT = FileState(None, None, None)

SERVER = ApacheState(
    True,
    True,
    frozenset({"rewrite", "php"}),
    frozenset({"webha"}),
    1000.0,
    900.0,
    frozenset({"webha-protection"}),
    True,
)
VHOST = File("/etc/apache2/sites-available/webha.conf", "<VirtualHost>")
RULES = File("/etc/apache2/conf-available/webha-protection.conf", "<Directory>")
DEPLOYED_FILES = {
    file.path: FileState("644", "root:root", hashlib.sha256(file.raw).hexdigest()) for file in (VHOST, RULES)
}


def run_sites_operation(server, files=DEPLOYED_FILES):
    return execute_operation(
        apache.sites,
        {"webha": VHOST.content},
        {"webha-protection": RULES.content},
        ["rewrite"],
        8081,
        facts={Apache: server, Files: files},
    )


def test_apache_site_configuration_is_applied_only_if_it_changed_and_only_after_a_syntax_check():
    assert run_sites_operation(SERVER).idle
    for server, files in (
        (SERVER, DEPLOYED_FILES | {VHOST.path: ABSENT}),
        (SERVER, DEPLOYED_FILES | {RULES.path: ABSENT}),
        (replace(SERVER, confs=frozenset()), DEPLOYED_FILES),
        (replace(SERVER, modules=frozenset()), DEPLOYED_FILES),
        (replace(SERVER, sites=frozenset()), DEPLOYED_FILES),
        (replace(SERVER, sites=frozenset({"webha", "000-default"})), DEPLOYED_FILES),
    ):
        outcome = run_sites_operation(server, files)
        assert outcome.text.index("check -t") < outcome.text.rindex("apply /etc/apache2")
    assert all(
        run_sites_operation(*facts).refused
        for facts in ((None, DEPLOYED_FILES), (SERVER, None), (replace(SERVER, installed=False), DEPLOYED_FILES))
    )


def test_control_of_apache_moves_to_pacemaker_only_once_and_is_refused_if_apaches_state_is_unknown():
    def run_handover(server):
        return execute_operation(apache.hand_over_to_pacemaker, 8081, facts={Apache: server})

    assert run_handover(SERVER).idle
    assert "systemctl start apache2.service" in run_handover(replace(SERVER, handed=False)).text
    assert run_handover(replace(SERVER, handed=None)).refused
    assert run_handover(None).refused


def test_apache_is_reloaded_only_if_it_runs_with_an_outdated_configuration():
    def run_reload(server):
        return execute_operation(apache.reload_apache, 8081, facts={Apache: server})

    assert run_reload(SERVER).idle
    assert run_reload(replace(SERVER, running=False, changed_at=2000.0)).idle
    assert "kill -USR1" in run_reload(replace(SERVER, changed_at=2000.0)).text
    assert run_reload(None).refused
