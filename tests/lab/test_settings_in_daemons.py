"""Settings with special characters, read by the real daemons: a valid setting is only ever treated as a value."""

import json
import re
import shutil
from pathlib import Path, PurePosixPath
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, given, settings

from lab.layout import NODES
from tests.lab.nodes import converge, everywhere, on
from tests.unit.cluster.test_cib import EMPTY
from tests.unit.prepared import prepare
from tests.unit.settings.drawn_data import valid_settings
from tests.unit.settings.test_data_rendered import DEFAULTS, HOSTILE
from webha.apache.limits import find_size_problems
from webha.cluster.cib import DesiredCib, merge_desired_objects
from webha.gluster.state import get_mount_unit_name
from webha.settings.schema import VALIDATORS, find_invalid_value_problems

pytestmark = pytest.mark.needs("deployed")
CASES = 8
FOLDER = PurePosixPath("/root/webha-parsers")
# These settings select files, machines or clouds, or set requirements. They are not varied here.
EXCLUDED_SETTINGS = {
    *("minimum_ram_mb", "minimum_disk_mb", "maximum_clock_skew", "nodes_group", "control_group"),
    *("failover", "failovers", "https", "https_certificate", "https_key", "vip", "vip_netmask", "domain"),
    *("drupal_archive", "site_checksum", "drupal_releases", "drupal_version", "drupal_insecure", "drupal_feed"),
    *("site_keep", "site_source", "site_ref", "site_build", "site_mail_relay", "site_mail_user"),
    *("mariadb_repository", "mariadb_repository_key", "apache_rules"),
    *("site_folder", "wordpress_archive"),
}
# prepare() has its own values for these, with which it does not ask drupal.org.
RELEASE_SETTINGS = {"drupal_archive", "drupal_feed", "drupal_releases"}
APACHE_PORTS = ("health_port", "active_port", "render_port")  # the deploy refuses equal ones
BROKEN = "broken"  # every file in this case has a syntax error, which proves that the file is parsed
PARSED_FILES = {
    *("agent.sh", "corosync.conf", "firewall.nft", "galera.cnf", "php.ini", "commands.ini", "cib.xml"),
    *("webha.conf", "webha-health.conf", "webha-protection.conf"),
    *("cron.php", "health.php", "install.php", "settings.php", "settings.webha.php"),
    *("daemon.service", "webha-cron.service", "webha-docroot.service", "webha-firewall.service"),
    "webha-handover.service",
    *("webha-cron.timer", "webha-docroot.timer", get_mount_unit_name(DEFAULTS["site_mount_point"])),
}


def generate_settings() -> list[dict[str, Any]]:
    """Return reproducible valid settings: the defaults, with characters inserted that are special in some format."""
    examples: list[dict[str, Any]] = [DEFAULTS | HOSTILE]

    @settings(
        max_examples=CASES,
        derandomize=True,
        database=None,
        deadline=None,
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(valid_settings(tuple(sorted(set(VALIDATORS) - EXCLUDED_SETTINGS))))
    def collect(data: dict[str, Any]) -> None:
        # Each value is valid by itself, but the deploy refuses these without their prerequisites.
        data["proxy_protocol"] &= bool(data["trusted_proxies"])
        data["proxy_protocol_checks"] &= data["proxy_protocol"]
        data["render_on_all_nodes"] &= data["galera_tls"]
        # It also refuses a folder that has files, such as /var.
        data["site_mount_point"] = "/srv" + data["site_mount_point"]
        if len({data[key] for key in APACHE_PORTS}) < len(APACHE_PORTS):
            data |= {key: DEFAULTS[key] for key in APACHE_PORTS}
        data["php_settings"] = {  # a malformed size is refused too, so its text moves to a name that PHP does not check
            (f"webha.{name}" if find_size_problems({name: value}) else name): value
            for name, value in data["php_settings"].items()
        }
        examples.append(DEFAULTS | data)

    collect()
    return examples


def render_files(data: dict[str, Any]) -> dict[str, str]:
    """Return the first node's rendered files, under the names that their programs expect."""
    texts = {}
    overrides = {key: value for key, value in data.items() if key not in RELEASE_SETTINGS}
    for name, template, _, text in prepare("deploy.py", **overrides).rendered:
        file_name = PurePosixPath(template).name.removesuffix(".j2")
        if name == NODES[0].name and not (file_name.endswith(".ini") and file_name in texts):  # the site's come first
            texts[file_name] = text
    texts[get_mount_unit_name(data["site_mount_point"])] = texts.pop("docroot.mount")
    texts.pop("webha-proxy.service", None)  # it contains no setting, and systemd rejects it on a node without HAProxy
    if unit := texts.get("block-outbound.service"):  # systemd wants its program, which only a quiet site's node has
        texts["block-outbound.service"] = re.sub(r"(?m)^ExecStart=[\w/-]+$", "ExecStart=/bin/true", unit)
    configuration, _ = merge_desired_objects(EMPTY, DesiredCib(data["cluster_properties"], data["resource_defaults"]))
    texts["cib.xml"] = (
        '<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">'
        + configuration
        + "<status/></cib>"
    )
    return texts


@pytest.fixture(scope="module")
def parser_results() -> dict[str, Any]:
    """The errors and values that a node's programs report for each case, and each case's settings."""
    directory = NODES[0].root / FOLDER.relative_to("/")
    shutil.rmtree(directory, ignore_errors=True)
    cases = {}
    for number, data in enumerate(generate_settings()):
        assert find_invalid_value_problems(data) == []
        texts = render_files(data)
        case = f"case-{number:02}"
        cases[case] = data
        (directory / case).mkdir(parents=True)
        for name, text in texts.items():
            (directory / case / name).write_text(text)
    (directory / BROKEN).mkdir()
    for name, text in render_files(DEFAULTS).items():
        prefix, suffix = ("[mysqld]\nnone = 'none\n", "") if name == "galera.cnf" else ("", "\n<({[ 'none\n")
        (directory / BROKEN / name).write_text(f"{prefix}{text}{suffix}")
    shutil.copy(Path(__file__).with_name("parsers.py"), directory / "parsers.py")
    report = json.loads(on(NODES[0].name, f"python3 -I {FOLDER}/parsers.py {FOLDER}"))
    shutil.rmtree(directory)
    return {**report, "data": cases}


@pytest.mark.any_release
def test_daemons_accept_config_files_rendered_from_settings_with_special_characters(
    parser_results: dict[str, Any],
) -> None:
    assert len(parser_results["data"]) > CASES
    assert {case: errors for case, errors in parser_results["problems"].items() if errors and case != BROKEN} == {}


@pytest.mark.any_release
def test_syntax_error_in_any_rendered_config_file_is_detected_by_its_daemon(parser_results: dict[str, Any]) -> None:
    assert PARSED_FILES - set(parser_results["problems"][BROKEN]) == set()


@pytest.mark.any_release
def test_php_and_mariadb_read_setting_values_exactly_as_configured(parser_results: dict[str, Any]) -> None:
    for case, data in parser_results["data"].items():
        values = parser_results["values"][case]
        for key, value in data["php_settings"].items():
            if isinstance(value, str) and not value.isupper():
                assert values["php.ini"][key] == value, case
        assert set(data["site_trusted_hosts"]) <= set(values["trusted_hosts"]), case
        assert values["galera"][0] == data["galera_cluster_name"], case
        options = dict(pair.partition("=")[::2] for pair in values["galera"][1].split(";"))
        assert {key: str(value) for key, value in data["wsrep_provider_options"].items()}.items() <= options.items(), (
            case
        )


MARK = "/run/webha-lab.owned"
PAYLOAD = f"'\"`touch {MARK}`$(touch {MARK});touch {MARK}&&touch {MARK}|touch {MARK}\\"


@pytest.mark.long
def test_shell_metacharacters_in_setting_values_are_never_executed() -> None:
    """The value passes through pyinfra, sudo, the nodes' shells, crm and gluster."""
    hostile = {
        "cluster_properties": DEFAULTS["cluster_properties"] | {"webha-test": PAYLOAD},
        "gluster_options": DEFAULTS["gluster_options"] | {"user.webha-test": PAYLOAD},
        "php_settings": DEFAULTS["php_settings"] | {"webha.test": PAYLOAD.replace("'", "")},
        "site_trusted_hosts": [f"^{PAYLOAD.replace('|', '').rstrip(chr(92))}$"],
        "site_title": PAYLOAD,
    }
    assert find_invalid_value_problems(DEFAULTS | hostile) == []
    options = [word for key, value in hostile.items() for word in ("--data", f"{key}={json.dumps(value)}")]
    try:
        converge("deploy.py", *options)
        assert converge("deploy.py", *options).converged
        assert on(NODES[0].name, "crm_attribute -t crm_config -n webha-test -G -q") == PAYLOAD
        assert PAYLOAD in on(NODES[0].name, "gluster volume get fs_ha user.webha-test")
        php_value = on(
            NODES[0].name,
            'php -n -r \'echo parse_ini_file("/etc/webha/sites/main/web/webha.ini")["webha.test"];\'',
        )
        assert php_value == hostile["php_settings"]["webha.test"]
        assert set(everywhere(f"ls {MARK} 2>/dev/null || :").values()) == {""}
        assert not Path(MARK).exists()
    finally:
        on(NODES[0].name, "crm_attribute -t crm_config -n webha-test -D", check=False)
        on(NODES[0].name, "gluster --mode=script volume reset fs_ha user.webha-test", check=False)
        converge("deploy.py")
