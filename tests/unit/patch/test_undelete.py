"""The script that brings posts back, on a real WordPress."""

import json
import os
import subprocess

import pytest

from webha.ground import render
from webha_node.site.updates.script import RESULT_PREFIX

from ..node.mariadb import PRESENT, server  # noqa: F401 (fixture)
from .wordpress import wordpress  # noqa: F401 (fixture)

pytestmark = PRESENT
_CREATE = """
$image = wp_insert_attachment(['post_title' => 'Banner', 'post_mime_type' => 'image/png'], '2027/01/banner.png');
$term = wp_insert_term("Sale $image", 'category')['term_id'];
add_term_meta($term, 'thumbnail_id', $image);
$post = wp_insert_post(['post_title' => 'Offer', 'post_status' => 'publish', 'post_category' => [$term]]);
echo json_encode([$post, $term, $image]);
"""


@pytest.mark.parametrize("is_category_deleted", [True, False])
def test_image_of_a_category_returns_only_with_that_category(wordpress, tmp_path, is_category_deleted):  # noqa: F811 (fixture)
    script = tmp_path / "posts.php"
    script.write_text(render.render("wordpress/posts.php.j2", core="", prefix=RESULT_PREFIX))
    environment = os.environ | {"CONTENT": str(tmp_path), "PUBLISHER": "https://127.0.0.1"}

    def run_php(*arguments: str, stdin: str = ""):
        command = ["php", "-d", "error_reporting=1", *arguments]
        output = subprocess.check_output(command, input=stdin, cwd=wordpress, env=environment, text=True)
        return json.loads(output.rpartition(RESULT_PREFIX)[2] or "null")

    def call(**request: object):
        return run_php(str(script), stdin=json.dumps({"root": str(wordpress), **request}))

    post, term, image = run_php("-r", f"require 'wp-load.php'; {_CREATE}")
    known = [found for found in call(action="terms")["ids"] if not is_category_deleted or found != str(term)]
    exported = call(action="export", ids=[post], known_terms=known, pattern="staging", new_host="live")
    deletion = f"wp_delete_post({post}, true); wp_delete_attachment({image}, true);"
    run_php("-r", f"require 'wp-load.php'; {deletion}" + f"wp_delete_category({term});" * is_category_deleted)

    call(action="import", ids=[post], posts=exported["posts"], moves={})

    shown = f"get_post(get_term_meta(wp_get_post_categories({post})[0], 'thumbnail_id', true))?->post_title"
    assert run_php("-r", f"require 'wp-load.php'; echo json_encode({shown});") == (
        "Banner" if is_category_deleted else None
    )
    assert ("2027/01/banner.png" in exported["files"]) == is_category_deleted
