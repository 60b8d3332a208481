"""A stand-in release with Drupal's entry points, for use without a real release or drupal.org. It is not Drupal.

It implements what the deploy uses: ``install_drupal``, the database from settings.php, a front page that reads the
database, cron, database updates and maintenance mode. ``python tests/lab/standin.py FILE`` writes it as a tar archive.
"""

import io
import re
import sys
import tarfile
from collections.abc import Mapping
from pathlib import Path

TOP = "drupal-stand-in"
FILLER = 300  # extra files, so that unpacking takes some time

FILES = {
    "autoload.php": "<?php return require __DIR__ . '@up@/vendor/autoload.php';\n",
    "vendor/autoload.php": r"""<?php
namespace Symfony\Component\HttpFoundation {
    class Request { public static function create(...$arguments) { return new self(); } }
    class Response {}
}
namespace Symfony\Component\HttpKernel {
    interface TerminableInterface {}
}
namespace Drupal\Core {
    class DrupalKernel implements \Symfony\Component\HttpKernel\TerminableInterface {
        public function terminate($request, $response) { error_log('the kernel has terminated'); }
        public static function createFromRequest($request, $loader, $environment) { return new self(); }
        public function boot() {}
        public function preHandle($request) {}
    }
}
namespace Drupal\Core\Config {
    class Config {
        public function getEditable($name) { return $this; }
        public function set($key, $value) { return $this; }
        public function save() { return $this; }
    }
}
namespace Drupal\Core\Site {
    class Settings { public static function get($name) { return null; } }
}
namespace Drupal\Core\Update {
    class UpdateKernel extends \Drupal\Core\DrupalKernel {}
}
namespace {
    function standin_db(): \PDO {
        $app_root = __DIR__ . '/../@docroot@'; $site_path = 'sites/default';
        require $app_root . '/sites/default/settings.php';
        $db = $databases['default']['default'];
        return new \PDO("mysql:unix_socket={$db['unix_socket']};dbname={$db['database']}", $db['username'], $db['password'],
            [\PDO::ATTR_ERRMODE => \PDO::ERRMODE_EXCEPTION]);
    }
    class Drupal {
        const VERSION = '@version@';
        const SCHEMA = @schema@;
        public static function service($name) { return new self(); }
        public static function configFactory() { return new \Drupal\Core\Config\Config(); }
        public static function hasContainer() { return true; }
        public static function state() { return new self(); }
        public function run() { return standin_db()->exec("REPLACE INTO state VALUES ('cron_last', " . time() . ")") > 0; }
        public function get($name) { return (int) standin_db()->query("SELECT value FROM state WHERE name='$name'")->fetchColumn(); }
        public function set($name, $value) { standin_db()->exec("REPLACE INTO state VALUES ('$name', " . (int) $value . ")"); }
        public function getPendingUpdateFunctions() { return []; }
        public function setInstalledVersion($module, $number) {}
    }
    return true;
}
""",  # noqa: E501
    "index.php": r"""<?php
require __DIR__ . '/autoload.php';
try {
    $rows = standin_db()->query("SELECT name, value FROM state")->fetchAll(\PDO::FETCH_KEY_PAIR);
} catch (\Throwable $error) {
    http_response_code(500);
    exit("no database\n");
}
header('Content-Type: text/html');
if (!empty($rows['system.maintenance_mode'])) {
    http_response_code(503);
    exit("under maintenance\n");
}
if (($rows['schema'] ?? 0) != \Drupal::SCHEMA) {
    http_response_code(500);
    exit("the database is not this code's\n");
}
isset($_GET['cacheable']) && header('Cache-Control: public, max-age=5');
echo "<!DOCTYPE html><html><head><title>Welcome! | " . htmlspecialchars($rows['site_name']) . "</title></head>"
    . "<body><p>Stand-in for Drupal " . \Drupal::VERSION . ", served by " . gethostname() . "</p></body></html>\n";
""",
    "core/includes/install.core.inc": r"""<?php
function install_drupal($loader, array $settings = []) {
    $form = $settings['forms']['install_configure_form'];
    $db = standin_db();
    $db->exec('CREATE TABLE state (name VARCHAR(64) PRIMARY KEY, value VARCHAR(255))');
    $db->exec("INSERT INTO state VALUES ('schema', " . \Drupal::SCHEMA . ")");
    $db->exec('CREATE TABLE users (name VARCHAR(64) PRIMARY KEY, pass VARCHAR(255))');
    $db->prepare('INSERT INTO users VALUES (?, ?)')
        ->execute([$form['account']['name'], password_hash($form['account']['pass']['pass1'], PASSWORD_DEFAULT)]);
    $db->prepare("INSERT INTO state VALUES ('site_name', ?)")->execute([$form['site_name']]);
    file_put_contents('sites/default/files/installed.txt', date('c'));
}
""",
    "core/includes/install.inc": "<?php\n",
    "core/includes/utility.inc": "<?php function drupal_rebuild($loader, $request) {}\n",
    "core/includes/update.inc": r"""<?php
function drupal_load_updates() {}
function drupal_flush_all_caches() {}
function update_check_requirements() { return []; }
function update_get_update_list() {
    $pending = range(\Drupal::state()->get('schema') + 1, \Drupal::SCHEMA);
    return \Drupal::state()->get('schema') < \Drupal::SCHEMA ? ['system' => ['start' => $pending[0], 'pending' => array_flip($pending)]] : [];
}
function update_resolve_dependencies($start) {
    $updates = [];
    foreach ($start as $module => $first) {
        foreach (range($first, \Drupal::SCHEMA) as $number) {
            $updates["{$module}_update_$number"] = ['module' => $module, 'number' => $number, 'allowed' => true];
        }
    }
    return $updates;
}
function update_do_one($module, $number, $after, &$context) {
    standin_db()->exec("CREATE TABLE updated_$number (id INT PRIMARY KEY)");
    if ('@fails@') {
        $context['results'][$module][$number]['#abort'] = ['success' => false, 'query' => 'it fails on purpose'];
        $context['results']['#abort'][] = "{$module}_update_$number";
        return;
    }
    \Drupal::state()->set('schema', $number);
}
""",  # noqa: E501
    "core/install.php": "<?php echo 'the web installer';\n",
    "core/lib/Drupal.php": (
        "<?php // const VERSION = '@version@'; the class is in vendor/autoload.php of this stand-in\n"
    ),
    "sites/default/default.settings.php": "<?php\n",
    "sites/default/default.services.yml": "parameters: {}\n",
    "robots.txt": "User-agent: *\n",
    ".htaccess": "# as in the real one, which the vhost does not read\n",
}

# The settings.php of a Composer project from another server.
SETTINGS = """<?php
// Of the place where the site was.
$databases['default']['default'] = ['database' => 'old_site', 'username' => 'old', 'password' => 'old', 'host' => 'db.old.example'];
$settings['hash_salt'] = 'theirs';
"""  # noqa: E501
# As in Drush 13.7: a shell script starts the PHP entry point.
DRUSH_LAUNCHER = '#!/usr/bin/env sh\nexec "$(dirname "$0")/drush.php" "$@"\n'
DRUSH = r"""#!/usr/bin/env php
<?php
echo get_current_user(), ' ', implode(' ', array_slice($argv, 1)), PHP_EOL;
if (in_array('updatedb', $argv)) {
    require __DIR__ . '/../autoload.php';
    require __DIR__ . '/../../web/core/includes/update.inc';
    foreach (update_get_update_list() as $module => $one) {
        foreach (array_keys($one['pending']) as $number) {
            $context = [];
            update_do_one($module, $number, [], $context);
            \Drupal::state()->set('drush', 1);
        }
    }
}
exit(in_array('fail', $argv) ? 3 : 0);
"""


def write(
    path: Path,
    version: str = "1.0.0",
    schema: int = 0,
    fails: bool = False,
    *,
    docroot: str = "",
    more: Mapping[str, str] | None = None,
) -> Path:
    """Write the archive to ``path``. The result is reproducible.

    ``schema`` is the number of database updates in the release, and ``fails`` makes them fail. ``docroot`` is the
    served directory of a Composer layout, next to vendor. ``more`` has additional files by their path in the project.
    """
    up, inner = ("/..", f"{docroot}/") if docroot else ("", "")
    values = {
        "@version@": version,
        "@schema@": str(schema),
        "@fails@": "1" if fails else "",
        "@up@": up,
        "@docroot@": docroot,
    }
    filler = {f"core/misc/{index % 10}/file{index}.js": f"// {index}\n" * 40 for index in range(FILLER)}
    served = {
        name if name.startswith("vendor/") else f"{inner}{name}": text for name, text in {**FILES, **filler}.items()
    }
    names = {**served, **(more or {})}
    folders = sorted({str(parent) for name in names for parent in Path(TOP, name).parents if str(parent) != "."})
    with tarfile.open(path, "w") as archive:
        for folder in folders:
            info = tarfile.TarInfo(folder)
            info.type, info.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(info)
        for name, text in sorted(names.items()):
            raw = re.sub("@[a-z]+@", lambda match: values[match[0]], text).encode()
            info = tarfile.TarInfo(f"{TOP}/{name}")
            info.size, info.mode = len(raw), 0o644
            archive.addfile(info, io.BytesIO(raw))
    return path


def project(path: Path, version: str) -> Path:
    """Write a Composer project with its own settings and drush. Its database is tests/unit/site/mysql8.sql."""
    project_files = {
        "web/sites/default/settings.php": SETTINGS,
        "vendor/bin/drush": DRUSH_LAUNCHER,
        "vendor/bin/drush.php": DRUSH,
        "composer.json": "{}",
    }
    return write(path, version, schema=1, docroot="web", more=project_files)


if __name__ == "__main__":
    write(Path(sys.argv[1]))
