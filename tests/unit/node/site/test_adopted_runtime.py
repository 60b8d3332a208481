"""A release made of the code at the volume's top is whole without the next one's help."""

from webha_node.site import layout

from .volume import OLD, volume


def test_moving_drupal_code_into_a_release_folder_keeps_autoload_runtime_php(tmp_path):
    root = volume(tmp_path)
    (root / "autoload_runtime.php").write_text("of 11.4")
    layout.move_flat_code_to_release(
        root, OLD, next_release_names={"index.php", "core"}
    )  # the next one is a Drupal 11.3, which has none
    assert (layout.get_release_dir(root, OLD) / "autoload_runtime.php").read_text() == "of 11.4"
    assert (root / "autoload_runtime.php").is_symlink()
