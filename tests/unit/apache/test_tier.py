"""What a node's web tier has, what a deploy takes off it, and the limits that follow from PHP's settings."""

import os
import re
import subprocess

import pytest

from webha.apache.facts import WebConfiguration
from webha.apache.limits import choose_body_limit, choose_overdue_seconds, choose_request_timeout
from webha.apache.state import WebNode, read_owner_rules
from webha.apache.tier import Removals, find_removals
from webha.settings.conflicts import find_setting_conflicts
from webha.settings.schema import Settings


def test_deploy_refuses_if_the_apache_configuration_of_a_node_is_unknown():
    with pytest.raises(ValueError, match="cannot read Apache's configuration on b"):
        find_removals({"a": WebNode(), "b": None}, Settings({}))


def test_proxy_is_removed_only_when_the_settings_no_longer_need_it():
    nodes = {"a": WebNode(is_deployed=True, has_php_proxy=True)}
    assert find_removals(nodes, Settings({})) == Removals()
    assert find_removals(nodes, Settings({"client_limits": False})) == Removals(has_proxy=True)


def test_apache_rule_that_needs_mod_php_is_refused_with_its_line(tmp_path):
    (tmp_path / "rules.conf").write_text("# php_flag\n  PHP_value a b")
    with pytest.raises(ValueError, match=r"line 2.*PHP_value.*php_settings"):
        read_owner_rules(str(tmp_path / "rules.conf"))


@pytest.mark.parametrize("module", ["mpm_prefork", "php8.4"])
def test_apache_module_that_conflicts_with_php_fpm_is_refused(module):
    (problem,) = find_setting_conflicts(Settings({"apache_modules": ["rewrite", module]}))
    assert problem.startswith(f"apache_modules has {module}")


def test_apache_request_size_limit_and_timeout_are_derived_from_the_php_settings():
    limits = [choose_body_limit({"post_max_size": size}) for size in ("32M", "4G", "0")]
    assert limits == [1 << 30, 4 << 30, 0]
    assert [choose_overdue_seconds({"max_execution_time": seconds}) for seconds in (30, 600)] == [300, 660]
    assert [choose_request_timeout({"disable_functions": name}) for name in ("exec", "posix_kill")] == [86400, 300]


def test_php_fpm_counts_as_stale_if_its_configuration_is_newer_than_its_pid_file(tmp_path):
    def read_fact():
        command = re.sub(r"/(etc|run|var)/", rf"{tmp_path}\g<0>", WebConfiguration().command())
        return WebConfiguration().process(subprocess.check_output(["sh", "-c", command], text=True).splitlines())

    def write_file(path, time=1000):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).touch()
        os.utime(tmp_path / path, (time, time))

    assert read_fact() == WebNode()
    write_file("etc/apache2/sites-available/webha-health.conf")
    write_file("etc/php/8.4/fpm/php.ini")
    write_file("run/php/php8.4-fpm.pid", time=4e9)
    assert read_fact() == WebNode(is_deployed=True)
    write_file("run/php/php8.4-fpm.pid")
    assert read_fact() == WebNode(is_deployed=True, stale_fpm=("8.4",))
