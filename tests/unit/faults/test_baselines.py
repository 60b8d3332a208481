"""What is measured by turns, and what is read of the yardsticks' own words."""

import pytest

from lab.bench import format_last_lines
from lab.layout import LabError
from tests.faults.playbook import PLAYBOOK, changes, changing
from tests.faults.static import rate, same_rules
from tests.faults.trips import requests
from tests.faults.turns import by_turns, checkout, compared

from ..stubs import ROOT

ANSIBLE = """
TASK [Firewall rules] **********************************************************
ok: [nodoha]
changed: [nodoha2]
changed: [nodoha3]

TASK [Gluster pool] ************************************************************
changed: [nodoha] => (item=nodoha2)
changed: [nodoha] => (item=nodoha3)

PLAY RECAP *********************************************************************
nodoha                     : ok=28   changed=1    unreachable=0    failed=0    skipped=0    rescued=0    ignored=0
nodoha2                    : ok=21   changed=1    unreachable=0    failed=0    skipped=0    rescued=0    ignored=0
nodoha3                    : ok=21   changed=1    unreachable=0    failed=0    skipped=0    rescued=0    ignored=0
"""

AB = """
Concurrency Level:      4
Time taken for tests:   5.000 seconds
Complete requests:      61532
Failed requests:        0
Keep-Alive requests:    60928
Requests per second:    12306.31 [#/sec] (mean)
Time per request:       0.325 [ms] (mean)
"""

SSHD = """Accepted publickey for root from 10.0.0.1 port 40022 ssh2: ED25519 SHA256:abc
Starting session: command for root from 10.0.0.1 port 40022 id 0
Starting session: subsystem 'sftp' for root from 10.0.0.1 port 40022 id 1
Close session: user root from 10.0.0.1 port 40022 id 0
Starting session: command for root from 10.0.0.1 port 50000 id 0
"""


def test_another_one_begins_each_round():
    assert list(by_turns(["a", "b", "c"], 3)) == ["a", "b", "c", "b", "c", "a", "c", "a", "b"]


def test_a_ratio_is_of_the_medians():
    found = compared({"ours": [30.0, 20.0, 90.0], "by hand": [10.0, 11.0, 10.0]}, "by hand")
    assert found["median"] == {"ours": 30.0, "by hand": 10.0}
    assert found["ratio"] == {"ours / by hand": 3.0}


def test_what_is_no_other_checkout_is_refused(tmp_path):
    with pytest.raises(LabError, match=r"has no deploy\.py"):
        checkout(tmp_path)
    with pytest.raises(LabError, match="is this checkout"):
        checkout(ROOT)


def test_only_the_end_of_a_long_failure_is_said():
    assert format_last_lines("a\nb\nc\n", 2) == "    b\n    c"


def test_ansible_says_what_it_changed():
    assert changes(ANSIBLE) == 3
    assert changing(ANSIBLE) == ["Firewall rules (nodoha2, nodoha3)", "Gluster pool (nodoha)"]


def test_an_ansible_that_broke_off_is_no_run_without_changes():
    with pytest.raises(LabError, match="no hosts matched"):
        changes("ERROR! no hosts matched")


def test_ab_counts_good_answers_alone():
    assert rate(AB) == 12306.31
    with pytest.raises(LabError, match="Non-2xx"):
        rate(AB + "Non-2xx responses:      61532\n")
    with pytest.raises(LabError, match="nothing"):
        rate("apr_socket_recv: Connection refused (111)")


def test_the_benchs_own_commands_are_not_counted():
    assert requests(SSHD, "50000") == 2


def test_the_copy_on_the_disk_has_the_docroots_rules():
    vhost = (
        "<VirtualHost *:80>\nDocumentRoot /srv/www\n<Directory /srv/www>\nRewriteCond /srv/www/sites -l\n"
        "</Directory>\n</VirtualHost>"
    )
    text = same_rules(vhost, "<Directory /srv/www>\n</Directory>")
    assert "/srv/www" not in text
    assert text.count("<Directory /var/lib/webha-bench>") == 2
    assert "VirtualHost" not in text


def test_the_playbook_is_of_ordinary_length():
    assert PLAYBOOK.read_text().count("    - name: ") - 2 == 28  # two are handlers
