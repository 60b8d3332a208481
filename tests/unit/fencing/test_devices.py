"""The setting ``fencing``: refusals, passwords, packages and Pacemaker's objects."""

import subprocess

import pytest

from webha.cluster.cib import Cib, merge_desired_objects
from webha.fencing.devices import FenceDevice, build_fencing_cib, list_agent_packages, read_devices
from webha.fencing.operations import render_password_script
from webha.secrets import credentials

from ..prepared import SECRETS, prepare
from ..stubs import NAMES

IPMI = {name: {"agent": "fence_idrac", "ip": f"192.0.2.{number}"} for number, name in enumerate(NAMES, 1)}
EMPTY = Cib("0.1", "<configuration><crm_config/><nodes/><resources/><constraints/></configuration>")


@pytest.fixture(autouse=True)
def secrets_dir(tmp_path, monkeypatch):
    monkeypatch.setattr(credentials, "SECRETS_DIR", tmp_path)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"web9": IPMI[NAMES[0]]}, "every node needs a fence device, SBD or both"),
        ({NAMES[1]: IPMI[NAMES[0]]}, "the wrong machine could be switched off"),
        ({NAMES[1]: {**IPMI[NAMES[1]], "password": "hunter2"}}, "write the password into secrets/fence_password$"),
        ({NAMES[1]: {**IPMI[NAMES[1]], "pcmk_host_map": "a:1"}}, "with the parameter plug"),
    ],
)
def test_unsafe_fence_device_settings_are_refused(change, message):
    with pytest.raises(ValueError, match=message):
        read_devices(IPMI | change, NAMES)


def test_per_node_fence_password_overrides_the_common_one_and_no_password_reaches_the_cib(tmp_path):
    (tmp_path / "fence_password").write_text("common-secret\n")
    (tmp_path / f"fence_password_{NAMES[1]}").write_text("own-secret\n")
    devices = read_devices(IPMI | {NAMES[2]: {"agent": "fence_pve", "plug": "103"}}, NAMES)
    assert [device.password for device in devices] == ["common-secret", "own-secret", "common-secret"]
    assert [list(device.parameters)[-1] for device in devices] == ["ipmitool_path", "ipmitool_path", "password_script"]
    assert "secret" not in merge_desired_objects(EMPTY, build_fencing_cib(devices, (), (), 5))[0] + repr(devices)
    assert list_agent_packages(devices, 13) == ["fence-agents-ipmilan", "fence-agents-pve"]
    assert list_agent_packages(devices, 12) == ["fence-agents", "ipmitool"]


def test_fence_password_script_prints_the_password_unchanged():
    script = render_password_script(FenceDevice("a", "fence_pve", {}, SECRETS["WEBHA_FENCE_PASSWORD"])).raw.decode()
    output = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=True).stdout
    assert output == SECRETS["WEBHA_FENCE_PASSWORD"] + "\n"


def test_fence_device_setup_is_idempotent_and_removes_only_devices_that_the_deploy_created():
    own = '<primitive id="my-fence" class="stonith" type="fence_apc"/>'
    before = Cib("0.1", EMPTY.configuration.replace("<resources/>", f"<resources>{own}</resources>"))
    devices = read_devices(IPMI, NAMES)
    ids = ["my-fence", *(device.id for device in devices)]
    configured = Cib("0.2", merge_desired_objects(before, build_fencing_cib(devices, ["my-fence"], (), 5))[0])
    assert merge_desired_objects(configured, build_fencing_cib(devices, ids, (), 5))[1] == []
    after = merge_desired_objects(configured, build_fencing_cib([], ids, (), 5))[0]
    assert ("my-fence" in after, "webha-fence" in after) == (True, False)


def test_fence_devices_are_checked_before_fencing_is_enabled():
    steps = prepare("deploy.py", fencing=IPMI).operations
    assert steps.index("Fencing: every node reaches the others' devices") < steps.index(
        "Fencing: devices configured and enabled"
    )


@pytest.mark.parametrize(
    ("agent", "debian", "packages"),
    [
        ("fence_ilo", 13, ["fence-agents-ilo2"]),
        ("fence_ilo5_ssh", 13, ["fence-agents-ilo-ssh"]),
        ("fence_apc_snmp", 13, ["fence-agents-apc-snmp"]),
        ("fence_xvm", 13, ["fence-virt"]),
        ("fence_xvm", 12, ["fence-agents", "fence-virt"]),
    ],
)
def test_each_fence_agent_maps_to_the_debian_package_that_ships_it(agent, debian, packages):
    assert list_agent_packages([FenceDevice("web1", agent, {})], debian) == packages


def test_fence_devices_are_configured_immediately_after_their_passwords_are_written():
    steps = prepare("tasks/fencing.py", fencing=IPMI, sbd_nodes=list(NAMES)).operations
    assert steps[steps.index("Fencing: passwords and loop protection") + 1] == "Fencing: devices configured and enabled"
