"""What the tasks render for the default inventory."""

import re
import shutil
import subprocess

import pytest
from jinja2 import UndefinedError

from webha.cluster.corosync_conf import parse_dotted_keys
from webha.fencing.sbd import render_sbd_config
from webha.ground.render import render
from webha_node.site.apps import APPS

from .prepared import FURTHER_SITES, SECRETS, get_cached_plan, prepare
from .stubs import NAMES, ROOT

TEMPLATES = sorted(str(path.relative_to(ROOT / "templates")) for path in (ROOT / "templates").rglob("*.j2"))
EDITABLE_SITES = {"test": {"staging_of": "main", "server_name": "test.example.org", "staging_editable": True}}

# These have the node's address in them.
PER_NODE_TEMPLATES = (
    "galera/galera.cnf.j2",
    "metrics/exporter.service.conf.j2",
    "proxy/haproxy.cfg.j2",
    "proxy/tmpfiles.conf.j2",
)


@pytest.fixture(scope="module")
def rendered():
    """Return the rendered texts by template and node, for the default settings and for each optional feature."""
    texts = {}
    for node, template, _, text in get_cached_plan("deploy.py", failover="document").rendered:
        texts.setdefault(template, {}).setdefault(node, []).append(text)
    for task, prefix, settings in (
        ("backups", "backup/", {"backup_target": "/srv/backup"}),
        ("metrics", "metrics/", {"metrics": True}),
        ("apache", "apache/sendmail", {"site_mail_relay": "mail.example.org"}),
        ("apache", "apache/php-repo", {"php_repository": "https://example.org/php", "php_repository_key": __file__}),
        ("apache", "apache/active", {"vip": None, "web_sources": ["10.0.0.2"]}),
        (
            "apache",
            ("apache/site", "apache/staging", "apache/block-", "apache/discard-"),
            {"further_sites": FURTHER_SITES},
        ),
        ("apache", ("apache/editor", "wordpress/editor"), {"app": "wordpress", "further_sites": EDITABLE_SITES}),
        ("apache", "object_cache/", {"object_cache": True}),
        ("apache", "proxy/", {"render_on_all_nodes": True, "client_limits": True}),
        ("drupal", "proxy/", {"render_on_all_nodes": True}),
        ("vip", "vip/cache", {"object_cache": True}),
        ("fencing", "fencing/", {"fencing": {name: {"agent": "fence_pve", "plug": name} for name in NAMES}}),
        ("sbd", "fencing/", {"sbd_nodes": list(NAMES)}),
        ("vip", "vip/gateway", {"vip_interface": "eth1", "vip_gateway": "10.0.0.1"}),
    ):
        for node, template, _, text in prepare(f"tasks/{task}.py", **settings).rendered:
            if template.startswith(prefix):
                texts.setdefault(template, {}).setdefault(node, []).append(text)
    texts["fencing/password.sh.j2"] = {name: [render("fencing/password.sh.j2", password="x")] for name in NAMES}
    texts["fencing/sbd.j2"] = {name: [render_sbd_config(5)] for name in NAMES}
    for template in ("recover/galera.cnf.j2", "recover/corosync.service.conf.j2", "recover/docroot.mount.conf.j2"):
        texts[template] = {name: [render(template, volume="fs_ha")] for name in NAMES}  # only a survivor has these
    for app in {app.family for app in APPS.values()}:
        known = set(texts)
        for node, template, _, text in prepare("tasks/drupal.py", app=app).rendered:
            if template not in known:
                texts.setdefault(template, {}).setdefault(node, []).append(text)
    return texts


def get_last_text(rendered, template, node=NAMES[0]):
    return rendered[template][node][-1]


@pytest.mark.parametrize("template", TEMPLATES)
def test_every_template_renders_on_every_node_without_leftover_placeholders(rendered, template):
    assert set(rendered[template]) == set(NAMES)
    for texts in rendered[template].values():
        for text in texts:
            assert text.endswith("\n")
            assert not re.search(r"\{\{|\}\}|\{%|%\}|\{#|Undefined", text)
            if not template.endswith(".py.j2"):  # these are Python keywords
                remainder = re.sub("AllowOverride(List)? None|If-None-Match", "", text)  # valid in Apache
                assert not re.search(r"\bNone\b|\bTrue\b|\bFalse\b", remainder)


def test_load_balancer_setup_drains_a_node_for_the_grace_time_before_pacemaker_stops_at_shutdown(rendered):
    plan = prepare("tasks/vip.py", vip=None, web_sources=["10.0.0.2"], balancer_grace_seconds=100)
    unit = next(text for _, template, _, text in plan.rendered if template == "vip/webha-handover.service.j2")
    assert "\nAfter=pacemaker.service webha-ready.service" in unit
    assert "After=pacemaker" not in get_last_text(rendered, "vip/webha-handover.service.j2")
    graces = {program: values["grace"] for program, values in plan.values[NAMES[0]].items() if "grace" in values}
    assert set(graces.values()) == {100}
    assert set(graces) >= {"handover", "departure", "docroot-keeper", "upkeep"}


def test_no_template_contains_a_python_program():
    """Programs belong in webha_node, where the type checker sees them. They get their values as JSON."""
    for path in (ROOT / "templates").rglob("*"):
        assert path.is_dir() or (".py" not in path.name and "python" not in path.read_text().splitlines()[0])


@pytest.mark.parametrize("template", [name for name in TEMPLATES if "{{" in (ROOT / "templates" / name).read_text()])
def test_rendering_a_template_without_its_variables_fails(template):
    with pytest.raises(UndefinedError):
        render(template)


@pytest.mark.parametrize("template", [name for name in TEMPLATES if name not in PER_NODE_TEMPLATES])
def test_rendered_files_without_a_node_address_are_identical_on_all_nodes(rendered, template):
    assert len({tuple(texts) for texts in rendered[template].values()}) == 1


def test_galera_cnf_differs_between_nodes_only_in_name_and_address(rendered):
    lines = {node: get_last_text(rendered, "galera/galera.cnf.j2", node).splitlines() for node in NAMES}
    different = [row for row in zip(*lines.values(), strict=True) if len(set(row)) > 1]
    numbers = (133, 134, 135)
    assert different == [
        tuple(f"bind-address = 127.0.0.1,10.0.0.{number}" for number in numbers),
        tuple(f"wsrep_node_name = {name}" for name in NAMES),
        tuple(f"wsrep_node_address = 10.0.0.{number}" for number in numbers),
        tuple(f"wsrep_node_incoming_address = 10.0.0.{number}" for number in numbers),
    ]


def test_galera_cnf_lists_all_cluster_members(rendered):
    text = get_last_text(rendered, "galera/galera.cnf.j2")
    assert 'wsrep_cluster_address = "gcomm://10.0.0.133,10.0.0.134,10.0.0.135"' in text
    assert 'wsrep_provider_options = "gcache.size=256M;socket.dynamic=no;socket.ssl=yes;' in text


def test_corosync_conf_has_one_key_or_brace_per_line(rendered):
    text = get_last_text(rendered, "cluster/corosync.conf.j2")
    for line in text.splitlines():
        assert re.fullmatch(r"\s*(#.*|[a-z_]+ \{|\}|[a-z_0-9]+: \S+)?", line), line
    assert text.count("{") == text.count("}")


def test_corosync_conf_lists_every_node(rendered):
    values = parse_dotted_keys(get_last_text(rendered, "cluster/corosync.conf.j2"))
    assert [values[f"nodelist.node.{i}.name"] for i in range(3)] == list(NAMES)
    assert [values[f"nodelist.node.{i}.nodeid"] for i in range(3)] == ["1", "2", "3"]
    assert values["totem.cluster_name"] == "hacloud"
    assert values["quorum.expected_votes"] == "3"
    assert "totem.token_coefficient" not in values


def test_token_coefficient_setting_is_written_to_corosync_conf():
    text = prepare("tasks/cluster.py", failover="document", corosync_token_coefficient=0).rendered[0][3]
    assert parse_dotted_keys(text)["totem.token_coefficient"] == "0"


def test_drupal_settings_php_returns_503_only_during_installation(rendered):
    texts = rendered["drupal/settings.php.j2"][NAMES[0]]
    assert ["http_response_code(503)" in text for text in texts] == [False, True]


@pytest.mark.skipif(not shutil.which("php"), reason="needs php-cli")
@pytest.mark.parametrize(
    ("own", "level"),
    [
        ("null", "READ COMMITTED"),
        ("['host' => 'old']", "REPEATABLE READ"),
        ("['isolation_level' => 'SERIALIZABLE']", "SERIALIZABLE"),
        ("['init_commands' => ['isolation' => 'SET SESSION tx_isolation=\"READ-COMMITTED\"']]", "READ COMMITTED"),
    ],
)
def test_drupal_keeps_the_isolation_level_of_its_own_settings(rendered, tmp_path, own, level):
    (tmp_path / "cluster.php").write_text(rendered["drupal/settings.webha.php.j2"][NAMES[0]][0])
    entry = "$databases['default']['default']"
    script = f"$app_root = ''; {entry} = {own}; include 'cluster.php'; echo {entry}['isolation_level'];"
    assert subprocess.check_output(["php", "-r", script], cwd=tmp_path, text=True) == level


SETTINGS = ("drupal/settings.php.j2", "drupal/settings.webha.php.j2", "wordpress/wp-config.php.j2", "php/webha.php.j2")


def test_passwords_are_rendered_only_into_the_sites_php_settings_properly_quoted_and_backup_env(rendered):
    password = SECRETS["WEBHA_DRUPAL_DB_PASSWORD"]
    assert "'" in password
    quoted = "'" + password.replace("'", "\\'") + "'"
    assert all(quoted in text for name in SETTINGS for text in rendered[name][NAMES[0]])
    for template, nodes in rendered.items():
        if template not in (*SETTINGS, "backup/backup.env.j2"):
            assert not any(secret in text for secret in SECRETS.values() for texts in nodes.values() for text in texts)


@pytest.mark.parametrize("template", SETTINGS)
def test_site_php_settings_take_the_per_request_file_locks_before_checking_for_a_running_restore(rendered, template):
    """A restore waits for the locks, so no request passes the check unnoticed."""
    for text in rendered[template][NAMES[0]]:
        gates = [
            text.index(path)
            for path in ("/run/webha/pages@main.gate", "/run/webha/pages@main.inside", "/run/webha/site.restoring")
        ]
        assert gates == sorted(gates)


@pytest.mark.parametrize(
    ("value", "quoted"),
    [("plain", "'plain'"), ("it's", r"'it\'s'"), ("back\\slash", r"'back\\slash'"), ("\\'", r"'\\\''")],
)
def test_php_string_quoting_escapes_quotes_and_backslashes(value, quoted):
    from webha.ground.render import _quote_php_string  # noqa: PLC0415

    assert _quote_php_string(value) == quoted


@pytest.mark.parametrize(
    "template",
    [name for name in TEMPLATES if any(kind in name for kind in (".service", ".socket", ".timer", ".mount"))],
)
def test_every_systemd_unit_has_only_sections_keys_and_comments(rendered, template):
    for text in rendered[template][NAMES[0]]:
        for line in text.splitlines():
            assert re.fullmatch(r"(#.*|\[[A-Z][a-z]+\]|[A-Za-z]+=.*)?", line), line


def test_daemon_units_always_restart_and_only_the_vip_release_daemon_has_oom_protection(rendered):
    texts = rendered["node/daemon.service.j2"][NAMES[0]]
    for name, text in zip(("aside", "galera-keeper", "watch", "ready", "guard"), texts, strict=True):
        assert f"\nExecStart=/usr/bin/python3 -Iu /usr/local/lib/webha/node.pyz {name} webha-{name}.service\n" in text
        assert "\nRestart=always\n" in text
        assert "Requires=" not in text
    assert ["OOMScoreAdjust" in text for text in texts] == [
        False,
        False,
        False,
        False,
        True,
    ]  # the guard must run when nothing else does


def test_at_shutdown_the_virtual_ip_is_handed_over_before_mariadb_gluster_and_the_network_stop(rendered):
    text = get_last_text(rendered, "vip/webha-handover.service.j2")
    (after,) = re.findall(r"^After=(.*)$", text, re.MULTILINE)
    assert {"mariadb.service", "glusterd.service", "var-www-html-drupal.mount", "network.target"} <= set(after.split())
    assert "pacemaker" not in after


def test_docroot_mount_unit_mounts_the_gluster_volume_at_the_docroot(rendered):
    text = get_last_text(rendered, "gluster/docroot.mount.j2")
    assert "Where=/var/www/html/drupal\n" in text
    assert "What=localhost:/fs_ha\n" in text
