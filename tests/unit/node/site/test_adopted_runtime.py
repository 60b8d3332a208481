"""Code moved from the top of the volume into a release stays complete, whatever the next release contains."""

from webha_node.site import layout

from .volume import OLD, create_volume


def test_moving_drupal_code_into_a_release_folder_keeps_autoload_runtime_php(tmp_path):
    root = create_volume(tmp_path)
    (root / "autoload_runtime.php").write_text("of 11.4")
    layout.move_flat_code_to_release(
        root, OLD, next_release_names={"index.php", "core"}
    )  # the next release is Drupal 11.3, which lacks the file
    assert (layout.get_release_dir(root, OLD) / "autoload_runtime.php").read_text() == "of 11.4"
    assert (root / "autoload_runtime.php").is_symlink()
