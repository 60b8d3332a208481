"""A setting that passes validation never breaks a rendered file, and one that fails gets a clear message."""

import re

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from webha.apache.manifest import SENDMAIL_PATH
from webha.cluster.cib import DesiredCib, merge_desired_objects
from webha.cluster.references import collect_object_ids
from webha.firewall.decisions import build_allow_rules, build_ssh_rules
from webha.ground.inventory import Node, find_inventory_problems
from webha.ground.render import render
from webha.settings import failover
from webha.settings.schema import SECRET_SETTINGS, VALIDATORS, Settings, find_invalid_value_problems
from webha.site.decisions import build_trusted_host_patterns

from ..cluster.test_cib import EMPTY, element
from ..prepared import get_cached_plan, prepare
from ..stack_ports import list_stack_ports
from ..stubs import NAMES
from . import skeleton
from .drawn_data import DEFAULTS, PIECES, mutated_setting, valid_settings

TASKS = ("hosts", "firewall", "galera", "apache", "cluster", "gluster", "drupal", "vip")
limited_examples = settings(
    max_examples=150, deadline=None, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)


@pytest.fixture(scope="module")
def default_variables():
    """Return each template's variables for the default settings, on the first node."""
    variables = {}
    for name in TASKS:
        variables |= {
            template: values
            for host, template, values, _ in get_cached_plan(f"tasks/{name}.py").rendered
            if host == NAMES[0]
        }
    return variables


def build_php_settings(template, data):
    """Return a file's PHP settings: the sendmail path in both files, and ``php_settings`` only in the web server's."""
    base = {"sendmail_path": f"{SENDMAIL_PATH} -t"} if data["site_mail_relay"] else {}
    return base if "commands.ini" in template else base | data["php_settings"]


def derive_variables(data):
    """Return the template variables that the tasks derive from ``data``."""
    timers = failover.resolve_profile(
        data["failover"] if data["failover"] in data["failovers"] else "document",
        data["failovers"] if "document" in data["failovers"] else DEFAULTS["failovers"],
        {},
        {"wsrep_provider_options": data["wsrep_provider_options"]},
    )
    return {
        "bind_address": data["galera_bind_address"],
        "sst_method": data["wsrep_sst_method"],
        "applier_threads": data["wsrep_slave_threads"],
        "innodb_buffer_pool_size": data["innodb_buffer_pool_size"],
        "provider_options": timers["wsrep_provider_options"],
        "server_name": data["server_name"],
        "site_mount_point": data["site_mount_point"],
        "root": data["site_mount_point"],
        "health_port": data["health_port"],
        "token": timers["corosync_token"],
        "crypto_cipher": data["corosync_crypto_cipher"],
        "crypto_hash": data["corosync_crypto_hash"],
        "port": data["corosync_port"],
        "volume": data["gluster_volume"],
        "options": data["gluster_mount_options"],
        "vip": data["vip"],
        "minutes": data["site_cron_minutes"] or 15,
        "database": data["site_database_name"],
        "user": data["site_database_user"],
        "openings": (
            *build_ssh_rules((22,), data["ssh_sources"]),
            *build_allow_rules(
                Settings(data),
                [Node("a", "10.0.0.133", "a.example.org")],
                list_stack_ports(data["corosync_port"], data["https"]),
            ),
        ),
        "trusted_proxies": data["trusted_proxies"],
        "trusted_hosts": build_trusted_host_patterns([data["vip"], data["server_name"]], data["site_trusted_hosts"]),
    }


def build_variables(template, defaults, data, shared):
    """Return a template's variables for ``data``. ``shared`` is the result of :func:`derive_variables`."""
    derived = shared | {
        "cluster_name": data["galera_cluster_name" if "galera" in template else "cluster_name"],
        "settings": build_php_settings(template, data),
    }
    return defaults | {key: value for key, value in derived.items() if key in defaults}


def has_default_structure(template, text, default_text, variables):
    """Return whether ``text`` has the default's structure, ignoring parts that depend on the number of values."""
    structure, default_structure = (
        skeleton.extract_structure(template, text),
        skeleton.extract_structure(template, default_text),
    )
    if "php.ini" in template or "commands.ini" in template:
        return structure[1:] == ["expose_php", *sorted(variables["settings"], key=str.lower)]
    if "settings." in template:
        return set(structure) <= {*default_structure, " "}
    by_method = {"wsrep_sst_auth", "#"}
    return [key for key in structure if key not in by_method] == [
        key for key in default_structure if key not in by_method
    ]


@settings(limited_examples, max_examples=25)  # each example draws all settings
@given(valid_settings())
def test_valid_setting_values_never_change_the_syntax_structure_of_a_generated_config_file(default_variables, data):
    assert find_invalid_value_problems(data) == []
    shared = derive_variables(data)
    for template, defaults in default_variables.items():
        variables = build_variables(template, defaults, data, shared)
        text = render(template, **variables)
        text.encode()
        # These lines exist only if the setting is not empty.
        proxies = {"trusted_proxies": ["10.0.0.9"]} if variables.get("trusted_proxies") else {}
        assert has_default_structure(template, text, render(template, **defaults | proxies), variables), (
            f"{template}\n{text}"
        )


HOSTILE = {
    "php_settings": {"error_log": '"; x', "session.save_path": "N;${a}", "short_open_tag": False},
    "ssh_sources": ["::ffff:1.2.3.4", "fe80::/10"],
    "firewall_open": ["udp 1-65535 from ::/0", "tcp 1"],
    "site_trusted_hosts": [r"^a'\\.org{1,2}$"],
    "site_title": "'\"$(id) {{x}} %n \\",
    "site_admin": "o'brien; x",
    "site_mount_point": "/srv/-a.b_c",
    "wsrep_provider_options": {"socket.ssl_cipher": "AES128-SHA:@%*"},
    "gluster_mount_options": "defaults,x-systemd.a=b:c",
    "resource_defaults": {"resource-stickiness": "<&\"'>"},
    "galera_bind_address": "::,10.0.0.1",
}


@pytest.mark.parametrize("task", ["galera", "apache", "gluster", "drupal"])
def test_special_characters_in_settings_do_not_break_the_files_that_a_task_renders(task):
    assert find_invalid_value_problems(DEFAULTS | HOSTILE) == []
    before, after = get_cached_plan(f"tasks/{task}.py").rendered, prepare(f"tasks/{task}.py", **HOSTILE).rendered
    for (_, template, _, old), (_, _, variables, text) in zip(before, after, strict=True):
        assert has_default_structure(template, text, old, variables), f"{template}\n{text}"


@limited_examples
@given(mutated_setting())
@example(("php_settings", {"memory_limit\nextension": "x.so"}))
@example(("php_settings", {"memory_limit": "1'\nx"}))
@example(("wsrep_provider_options", {"gcache.size": '1M"\nwsrep_on=OFF'}))
@example(("wsrep_provider_options", {"gcache.size": "1M;evs.suspect_timeout=PT0S"}))
@example(("site_trusted_hosts", ["}e"]))
@example(("site_mount_point", "/var/www/../../etc"))
@example(("apache_packages", ["php-"]))
@example(("vip", "10.0.0.٣"))
@example(("site_title", "\udcff"))
def test_error_for_an_invalid_setting_names_its_key_and_value(setting):
    key, value = setting
    problems = find_invalid_value_problems(DEFAULTS | {key: value})
    if not VALIDATORS[key].fits(value):
        is_huge = isinstance(value, int) and abs(value) >= 10**18
        shown = (
            "not shown here" if key in SECRET_SETTINGS and isinstance(value, (str, list, tuple, dict)) else repr(value)
        )
        message = (
            "holds a number of more than 18 digits" if is_huge else f"is {shown}: allowed is {VALIDATORS[key].allowed}"
        )
        assert problems[0].startswith(f"{key} {message}")
        problems[0].encode()
        assert len(problems) == 1
    else:
        assert problems == []


REFUSED = {
    "a line of its own in php.ini": ("php_settings", {"memory_limit\nextension": "x.so"}),
    "a quote in php.ini": ("php_settings", {"memory_limit": "1'2"}),
    "no number": ("php_settings", {"memory_limit": float("inf")}),
    "the end of Galera's options": ("wsrep_provider_options", {"gcache.size": '1M"'}),
    "another of Galera's options": ("wsrep_provider_options", {"gcache.size": "1M;evs.suspect_timeout=PT0S"}),
    "no name in XML": ("cluster_properties", {"no quorum": "stop"}),
    "an option of gluster's command": ("gluster_options", {"--x": "1"}),
    "the end of Drupal's pattern": ("site_trusted_hosts", ["a}e"]),
    "half a pattern": ("site_trusted_hosts", ["(a"]),
    "another place": ("site_mount_point", "/var/www/../../etc"),
    "the same place written otherwise": ("gluster_brick", "/./gluster"),
    "what apt removes": ("apache_packages", ["apache2", "php-"]),
    "digits of another script": ("vip", "10.0.0.٣"),
    "no address": ("floating_ip", "10.0.0.256"),
    "bytes that are no text": ("site_title", "\udcff"),
    "what XML cannot hold": ("resource_defaults", {"migration-threshold": "\uffff"}),
    "a zero byte": ("site_admin_mail", "a\x00@b"),
}


@pytest.mark.parametrize(("key", "value"), REFUSED.values(), ids=REFUSED)
def test_setting_that_could_inject_config_syntax_or_is_malformed_is_rejected(key, value):
    (problem,) = find_invalid_value_problems(DEFAULTS | {key: value})
    assert problem.startswith(f"{key} is {value!r}: allowed is ")


@pytest.mark.parametrize(
    ("value", "line"),
    [
        ("256M", "x = 256M"),
        ("E_ALL & ~E_DEPRECATED", "x = E_ALL & ~E_DEPRECATED"),
        ("N;/var/tmp", "x = 'N;/var/tmp'"),
        ('"', "x = '\"'"),
        ("${x}", "x = '${x}'"),
        (True, "x = On"),
        (False, "x = Off"),
        (1.5, "x = 1.5"),
    ],
)
def test_php_ini_values_are_quoted_only_where_needed(value, line):
    assert find_invalid_value_problems(DEFAULTS | {"php_settings": {"x": value}}) == []
    assert line in render("apache/php.ini.j2", settings={"x": value}).splitlines()


@limited_examples
@given(valid_settings(("resource_defaults", "cluster_properties")))
def test_pacemaker_properties_produce_valid_cib_xml_with_valid_ids(data):
    text, _ = merge_desired_objects(EMPTY, DesiredCib(data["cluster_properties"], data["resource_defaults"]))
    root = element(text)
    skeleton.xml_text(root)
    assert all(re.fullmatch(r"[A-Za-z_][\w.-]*", object_id) for object_id in collect_object_ids(root))
    pairs = {pair.get("name"): pair.get("value") for pair in root.iter("nvpair")}
    assert pairs == {**data["cluster_properties"], **data["resource_defaults"]}


NAME = st.sampled_from(
    [
        "web1",
        "WEB",
        "a",
        "web-1.x",
        "x" * 64,
        "",
        *(f"web{piece}" for piece in PIECES),
        *(f"{piece}web" for piece in PIECES),
    ]
)
ADDRESS = st.sampled_from(
    ["10.0.0.1", "10.0.0.2", "10.0.0.250", "::1", "10.0.0.1\n", "10.0.0.01", "10.0.0", "٣.0.0.1", *PIECES]
)


@limited_examples
@given(st.lists(st.tuples(NAME, ADDRESS), max_size=3), ADDRESS)
def test_random_inventory_is_rejected_or_renders_valid_corosync_and_galera_configs(default_variables, extra_nodes, vip):
    nodes = (Node("web8", "10.0.0.8", "web8.org"), Node("web9", "10.0.0.9", "web9.org"))
    nodes += tuple(Node(name, address, f"{name}.org") for name, address in extra_nodes)
    problems = find_inventory_problems(nodes, vip, 24)
    if problems:
        assert all(isinstance(line, str) and line for line in problems)
        return
    for template in ("cluster/corosync.conf.j2", "galera/galera.cnf.j2"):
        variables = (
            default_variables[template] | {"nodes": nodes} | ({"node": nodes[-1]} if "galera" in template else {})
        )
        text = render(template, **variables)
        structure, default_structure = (
            skeleton.extract_structure(template, text),
            skeleton.extract_structure(template, render(template, **default_variables[template])),
        )
        assert {re.sub(r"\d+", "0", key) for key in structure} == {
            re.sub(r"\d+", "0", key) for key in default_structure
        }
