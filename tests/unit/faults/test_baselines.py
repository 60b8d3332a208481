"""Alternating measurements, and parsing the output of the baseline tools."""

import pytest

from lab.bench import format_last_lines
from lab.layout import LabError
from tests.faults.comparison import compare_medians, prepare_checkout, rotate_names
from tests.faults.playbook import PLAYBOOK, count_changes, list_changed_tasks
from tests.faults.ssh_sessions import count_sessions
from tests.faults.static import build_local_copy_config, parse_ab_rate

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


def test_benchmark_rotates_which_candidate_runs_first_in_each_round():
    assert list(rotate_names(["a", "b", "c"], 3)) == ["a", "b", "c", "b", "c", "a", "c", "a", "b"]


def test_benchmark_comparison_reports_the_ratio_of_the_median_run_times():
    comparison = compare_medians({"ours": [30.0, 20.0, 90.0], "by hand": [10.0, 11.0, 10.0]}, "by hand")
    assert comparison["median"] == {"ours": 30.0, "by hand": 10.0}
    assert comparison["ratio"] == {"ours / by hand": 3.0}


def test_benchmark_refuses_a_baseline_folder_that_is_not_another_checkout(tmp_path):
    with pytest.raises(LabError, match=r"has no deploy\.py"):
        prepare_checkout(tmp_path)
    with pytest.raises(LabError, match="is this checkout"):
        prepare_checkout(ROOT)


def test_output_excerpt_contains_only_the_last_lines_and_indents_them():
    assert format_last_lines("a\nb\nc\n", 2) == "    b\n    c"


def test_ansible_output_parser_counts_and_lists_the_changed_tasks():
    assert count_changes(ANSIBLE) == 3
    assert list_changed_tasks(ANSIBLE) == ["Firewall rules (nodoha2, nodoha3)", "Gluster pool (nodoha)"]


def test_aborted_ansible_run_is_an_error_instead_of_zero_changes():
    with pytest.raises(LabError, match="no hosts matched"):
        count_changes("ERROR! no hosts matched")


def test_apachebench_parser_returns_the_request_rate_only_if_all_responses_succeeded():
    assert parse_ab_rate(AB) == 12306.31
    with pytest.raises(LabError, match="Non-2xx"):
        parse_ab_rate(AB + "Non-2xx responses:      61532\n")
    with pytest.raises(LabError, match="nothing"):
        parse_ab_rate("apr_socket_recv: Connection refused (111)")


def test_ssh_session_count_excludes_the_benchmarks_own_connection():
    assert count_sessions(SSHD, "50000") == 2


def test_static_file_benchmark_uses_the_same_apache_rules_for_its_local_copy_as_for_the_docroot():
    vhost = (
        "<VirtualHost *:80>\nDocumentRoot /srv/www\n<Directory /srv/www>\nRewriteCond /srv/www/sites -l\n"
        "</Directory>\n</VirtualHost>"
    )
    text = build_local_copy_config(vhost, "<Directory /srv/www>\n</Directory>")
    assert "/srv/www" not in text
    assert text.count("<Directory /var/lib/webha-bench>") == 2
    assert "VirtualHost" not in text


def test_ansible_playbook_used_for_the_speed_comparison_has_28_tasks():
    assert PLAYBOOK.read_text().count("    - name: ") - 2 == 28  # two are handlers
