"""Drupal's installer script, run by the real PHP against stubs that record what it asks of Drupal."""

import json
import subprocess

import pytest

from webha_node.site.apps import DRUPAL

from ..publisher import write_files
from .test_php_scripts import needs_php, render_script

pytestmark = needs_php

# As in Drupal, a strict recipe fails on a site whose configuration is translated. These recipes are written in JSON.
CORE = r"""<?php
namespace Drupal\Component\Serialization { class Yaml {
    static function decode($text) { return json_decode($text, true); }
    static function encode($data) { return json_encode($data); } } }
namespace Symfony\Component\Filesystem { class Filesystem {
    function mirror($from, $to) { mkdir($to, 0700, true); }
    function remove($path) { exec('rm -rf ' . escapeshellarg($path)); } } }
namespace Drupal\Core\Recipe {
    class Recipe { static function createFromDirectory($path) {
        $recipe = json_decode(@file_get_contents("$path/recipe.yml"), true) ?? throw new \Exception('no such recipe');
        return ($recipe['config']['strict'] ?? true) ? throw new \Exception('exists already') : $recipe; } }
    class RecipeRunner { static function processRecipe($recipe) { echo "applied {$recipe['name']}\n"; } } }
namespace Drupal\user\Entity { class Role {
    public $permissions = [];
    static function load($name) { return new self; }
    function grantPermission($name) { $this->permissions[] = $name; return $this; }
    function save() { echo implode("\n", $this->permissions), "\n"; } } }
namespace { class Drupal {
    static function __callStatic($name, $arguments) { return new self; }
    function __call($name, $arguments) { return $this; }
    function listAll($prefix) { return glob("$prefix*"); }
    function getTempDirectory() { return __DIR__; }
    function error($text, $values) { echo 'logged: ', strtr($text, $values), "\n"; } } }
"""
RECIPES = {
    "core/recipes/article_tags/recipe.yml": '{"name": "article", "config": {"strict": false}}',
    "core/recipes/page_content_type/recipe.yml": '{"name": "page", "config": {}}',
}


def install(root, files, profile="standard"):
    """Run the installer on a Drupal that has these files, and return the lines of its output."""
    code = {"index.php": "", "autoload.php": CORE, "install.php": render_script(DRUPAL, "drupal-install.php")}
    write_files(root, code | {"core/includes/install.core.inc": "<?php function install_drupal() {}"} | files)
    values = dict.fromkeys(("host", "site_name", "mail", "admin", "password"), "x")
    stdin = json.dumps(values | {"root": str(root), "profile": profile})
    process = subprocess.run(["php", root / "install.php"], input=stdin, capture_output=True, text=True, check=True)
    return process.stdout.splitlines()


def test_standard_profile_without_content_types_gets_articles_and_pages_that_an_editor_may_create(tmp_path):
    expected = {"applied article", "applied page", "create article content", "edit own page content", "installed"}
    assert expected <= set(install(tmp_path, RECIPES))
    assert not list(tmp_path.glob("recipe-*"))


@pytest.mark.parametrize(
    ("files", "profile"),
    [({}, "standard"), (RECIPES | {"node.type.article": ""}, "standard"), (RECIPES, "minimal")],
    ids=["10.2", "11.3", "minimal"],
)
def test_older_drupal_and_other_profiles_get_no_recipe(tmp_path, files, profile):
    assert install(tmp_path, files, profile) == ["installed"]


def test_missing_recipe_is_logged_and_does_not_fail_the_installation(tmp_path):
    assert install(tmp_path, {"core/recipes/other/recipe.yml": "{}"}) == [
        "logged: Cannot add the content types Article and Basic page: no such recipe",
        "installed",
    ]
