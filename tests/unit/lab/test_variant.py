"""The lab's machine variants: their scripts and the order of their image layers."""

import subprocess
from pathlib import Path

import pytest

from lab import access, layers, variant, vm
from lab.layout import NODES
from lab.patience import scale_timeout
from lab.variant import PLAIN, VARIANTS

SCRIPTS = sorted(Path(layers.__file__).with_name("variants").glob("*.sh"))

pytestmark = pytest.mark.usefixtures("isolated_lab_state")


def test_every_image_build_script_is_used_by_some_kind_of_test_machine():
    expected_names = {name for entry in VARIANTS.values() for name in (*entry.everywhere, *entry.first)}
    expected_names |= {"vm", *(f"vm-{kind}" for kind in vm.KINDS)}
    assert expected_names == {path.stem for path in SCRIPTS}
    assert set(VARIANTS) == {PLAIN, "hardened", "packaged", "spanish", "used"}


@pytest.mark.parametrize("path", SCRIPTS, ids=lambda path: path.stem)
def test_build_scripts_for_test_machine_images_have_valid_shell_syntax(path):
    subprocess.run(["sh", "-n"], input=layers._SCRIPT_PRELUDE + path.read_text(), text=True, check=True)


@pytest.fixture
def built_layers(tmp_path, monkeypatch):
    """Start without cached layers, and record the names of the layers that are built, in order."""
    names = []

    def build(name, layer_path, images, script):
        names.append(name)
        assert "install_packages()" in script
        assert all(image.exists() for image in images)
        layer_path.mkdir(parents=True)

    base = tmp_path / "images/trixie-0123"
    base.mkdir(parents=True)
    monkeypatch.setattr(layers, "STATE_DIR", tmp_path)
    monkeypatch.setattr(layers, "_build_layer", build)
    monkeypatch.setattr(layers.image, "ensure_base_image", lambda _suite: base)
    return names


def test_customised_test_machine_images_are_stacked_on_the_base_image_and_built_only_once(built_layers):
    images = layers.ensure_node_images("trixie", VARIANTS["used"])
    assert built_layers == ["used", "used-first"]
    names = [[image.name.rsplit("-", 1)[0] for image in images[node]] for node in NODES]
    assert names == [["used-first", "used", "trixie"], ["used", "trixie"], ["used", "trixie"]]
    assert layers.ensure_node_images("trixie", VARIANTS["used"]) == images
    assert built_layers == ["used", "used-first"]
    assert {len(stack) for stack in layers.ensure_node_images("trixie", VARIANTS[PLAIN]).values()} == {1}


def test_cloud_vm_in_the_test_cluster_gets_its_own_image_the_debian_login_and_longer_timeouts(
    built_layers, monkeypatch
):
    monkeypatch.delenv("WEBHA_SSH_USER", raising=False)
    vm.set_kinds({NODES[1].name: "cloud"})
    images = layers.ensure_node_images("trixie", VARIANTS["packaged"])
    assert built_layers == ["packaged", "vm-cloud"]
    assert images[NODES[1]][1:] == images[NODES[0]]
    assert access.build_environment()["WEBHA_SSH_USER"] == "debian"
    assert scale_timeout(10, NODES[0]) < scale_timeout(10, NODES[1]) == scale_timeout(10)
    vm.set_kinds({NODES[1].name: vm.CONTAINER})
    assert vm.get_kinds() == {}


def test_customised_test_machine_image_is_rebuilt_for_a_different_base_image(built_layers, tmp_path, monkeypatch):
    trixie_layer = layers.ensure_node_images("trixie", VARIANTS["hardened"])[NODES[0]][0]
    bookworm_image = tmp_path / "images/bookworm-4567"
    bookworm_image.mkdir()
    monkeypatch.setattr(layers.image, "ensure_base_image", lambda _suite: bookworm_image)
    assert layers.ensure_node_images("bookworm", VARIANTS["hardened"])[NODES[0]][0] != trixie_layer
    assert built_layers == ["hardened"] * 2


@pytest.mark.parametrize(
    ("name", "configured_user", "user"),
    [(None, None, None), ("spanish", None, None), ("hardened", None, "debian"), ("hardened", "root", "root")],
)
def test_the_test_cluster_ssh_user_depends_on_the_machine_image_unless_set_in_the_environment(
    tmp_path, monkeypatch, name, configured_user, user
):
    monkeypatch.setattr(variant, "VARIANT_FILE", tmp_path / "variant")
    monkeypatch.delenv("WEBHA_SSH_USER", raising=False)
    if name:
        (tmp_path / "variant").write_text(name)
    if configured_user:
        monkeypatch.setenv("WEBHA_SSH_USER", configured_user)
    assert variant.get_current_variant().name == (name or PLAIN)
    assert access.build_environment().get("WEBHA_SSH_USER") == user
