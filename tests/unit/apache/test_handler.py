"""The choice of the PHP handler and of the page cache's lifetime."""

import os
import re
import subprocess

import pytest

from webha.apache.facts import WebConfiguration
from webha.apache.handler import WebNode, WebTier, choose_web_tier
from webha.apache.limits import choose_body_limit, choose_overdue_seconds, choose_request_timeout
from webha.settings.schema import Settings

from ..prepared import get_cached_plan

UNDEPLOYED, MOD_PHP = WebNode(), WebNode("mod_php", is_running=True, htaccess="all")
FPM = WebNode("fpm", 9, is_running=True, htaccess="all")


def choose_tier(*nodes, rules="", **settings):
    return choose_web_tier(dict(zip("abc", nodes, strict=True)), Settings(settings), rules)


@pytest.mark.parametrize(
    ("nodes", "settings", "tier"),
    [
        ((UNDEPLOYED, UNDEPLOYED, UNDEPLOYED), {}, WebTier("fpm", 5)),
        ((UNDEPLOYED, UNDEPLOYED, UNDEPLOYED), {"php_handler": "mod_php"}, WebTier("mod_php")),
        ((UNDEPLOYED, UNDEPLOYED, UNDEPLOYED), {"rules": "php_flag engine on"}, WebTier("mod_php")),
        ((UNDEPLOYED, MOD_PHP, MOD_PHP), {}, WebTier("mod_php")),
        ((FPM, UNDEPLOYED, FPM), {}, WebTier("fpm", 9)),
        ((MOD_PHP, MOD_PHP, WebNode("mod_php", htaccess="all")), {"php_handler": "fpm"}, WebTier("fpm", 0, ("a", "b"))),
        ((FPM, FPM, FPM), {"php_handler": "mod_php"}, WebTier("mod_php", 0, ("a", "b", "c"))),
        ((FPM, WebNode("fpm", 9, is_switching=True, htaccess="all"), FPM), {}, WebTier("fpm", 9, ("b",))),
    ],
)
def test_php_handler_and_page_cache_lifetime_keep_their_deployed_values_unless_set_explicitly(nodes, settings, tier):
    assert choose_tier(*nodes, **settings) == tier


@pytest.mark.parametrize(
    ("configured", "settings", "htaccess"),
    [("access", {"htaccess": "all"}, "all"), ("access", {}, "access")],
)
def test_existing_cluster_honours_only_access_rules_in_htaccess_files_unless_set_to_honour_all(
    configured, settings, htaccess
):
    node = WebNode("fpm", 5, htaccess=configured)
    tier = choose_tier(node, UNDEPLOYED, node, **settings)
    assert tier.htaccess == htaccess


@pytest.mark.parametrize(
    ("nodes", "settings", "message"),
    [
        ((MOD_PHP, MOD_PHP, None), {}, "cannot read Apache's configuration on c"),
        ((FPM, MOD_PHP, MOD_PHP), {}, "interrupted .a has fpm, b has mod_php"),
        (
            (MOD_PHP, MOD_PHP, MOD_PHP),
            {"php_handler": "fpm", "rules": "# php_flag\n  PHP_value a b"},
            "line 2.*PHP_value",
        ),
        ((FPM, FPM, FPM), {"apache_modules": ["mpm_prefork"]}, "apache_modules has mpm_prefork"),
        ((MOD_PHP, MOD_PHP, MOD_PHP), {"page_cache_seconds": 5}, "needs PHP-FPM"),
    ],
)
def test_choosing_mod_php_or_fpm_is_refused_if_settings_conflict_or_nodes_use_different_handlers(
    nodes, settings, message
):
    with pytest.raises(ValueError, match=message):
        choose_tier(*nodes, **settings)


def test_apache_request_size_limit_and_timeout_are_derived_from_the_php_settings():
    limits = [choose_body_limit({"post_max_size": size}) for size in ("32M", "4G", "0")]
    assert limits == [1 << 30, 4 << 30, 0]
    assert [choose_overdue_seconds({"max_execution_time": seconds}) for seconds in (30, 600)] == [300, 660]
    assert [choose_request_timeout({"disable_functions": name}) for name in ("exec", "posix_kill")] == [86400, 300]


def test_deployed_php_handler_and_page_cache_lifetime_are_read_from_a_nodes_config_files(tmp_path):
    def read_fact():
        command = re.sub(r"/(etc|run|var)/", rf"{tmp_path}\g<0>", WebConfiguration().command())
        return WebConfiguration().process(subprocess.check_output(["sh", "-c", command], text=True).splitlines())

    def write_file(path, text="", time=1000):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
        os.utime(tmp_path / path, (time, time))

    assert read_fact() == UNDEPLOYED
    write_file("etc/apache2/sites-available/webha-health.conf")
    assert read_fact() == WebNode("mod_php")
    rendered = {template: text for _, template, _, text in get_cached_plan("tasks/apache.py").rendered}
    write_file("etc/apache2/conf-available/webha-server.conf", rendered["apache/webha-server.conf.j2"])
    write_file("etc/php/8.4/fpm/php.ini")
    write_file("run/php/php8.4-fpm.pid", time=4e9)
    assert read_fact() == WebNode("fpm", 5, htaccess="all")
    write_file("run/php/php8.4-fpm.pid")
    write_file("var/lib/webha/php-switch")
    assert read_fact() == WebNode("fpm", 5, is_switching=True, stale_fpm=("8.4",), htaccess="all")
