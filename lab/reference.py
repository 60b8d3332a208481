"""The reference server: the cluster's site on one stock Debian machine, to compare the cluster with.

It has Apache with mod_php and ``AllowOverride All``, one MariaDB, and code that the web server may write to. Only the
PHP modules and the size limits follow the cluster.
"""

import json
import subprocess
from pathlib import Path
from shlex import quote

from lab import access
from lab.layout import NODES, SPARES, LabError

SERVER = SPARES[-1]
SITE_DIR = "/var/www/site"
_DOCROOT, _DATABASE = "/var/www/html/drupal", "drupal"
_LIST_LIBRARIES = 'dpkg -l | awk \'$1 == "ii" && $2 ~ /^(php|libphp|libjs)-/ && $2 != "php-fpm" { print $2 }\''
# The settings keep the cluster's database account and keys, and nothing else of what a deploy writes.
_WORDPRESS_SETTINGS = r"""
{ echo "<?php \$table_prefix = 'wp_';"
  sed -n "/^.webha_constants = \[/,/^}/p; s/^    \('COOKIEHASH' => .*\),/\$webha_constants += [\1];/p" wp-config.php
  echo 'foreach ($webha_constants as $name => $value) { define($name, $value); }'
  echo "define('WP_HOME', (empty(\$_SERVER['HTTPS']) ? 'http://' : 'https://') . (\$_SERVER['HTTP_HOST'] ?? 'localhost'));"
  echo "define('WP_SITEURL', WP_HOME); define('DISABLE_WP_CRON', true); require_once ABSPATH . 'wp-settings.php';"
} > new; mv new wp-config.php
grep -qs 'BEGIN WordPress' .htaccess || printf '%s\n' '# BEGIN WordPress' 'RewriteEngine On' \
  'RewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]' 'RewriteBase /' 'RewriteRule ^index\.php$ - [L]' \
  'RewriteCond %{REQUEST_FILENAME} !-f' 'RewriteCond %{REQUEST_FILENAME} !-d' 'RewriteRule . /index.php [L]' \
  '# END WordPress' >> .htaccess
"""  # noqa: E501 (a line of PHP inside a shell command)
_DRUPAL_SETTINGS = r"""
cd sites/default
{ echo '<?php'
  sed -n "/^.databases/,/^];/p; /^.settings\['\(hash_salt\|config_sync_directory\)'\] = /p" settings.php | grep -v wsrep
} > new; mv new settings.php
"""


def copy_site(site: str = "main") -> str:
    """Replace the reference server's site with a copy of one of the cluster's, and return its served directory.

    The server must be on. Raises LabError.
    """
    source = NODES[0]
    root, database, user = _DOCROOT, _DATABASE, _DATABASE
    if site != "main":
        description = json.loads(_run(source.name, f"cat /etc/webha/sites/{quote(site)}/site.json"))["site"]
        root, database, user = description["root"], description["database"], description["user"]
    served = _run(source.name, f'dirname "$(readlink -e {root}/index.php)"')
    project = served if _run(source.name, f"[ ! -e {served}/../vendor ] || echo yes") != "yes" else f"{served}/.."
    target = SITE_DIR if project == served else f"{SITE_DIR}/{Path(served).name}"
    _pipe(
        f"tar -C {project} --exclude=./.sites --warning=no-file-removed -ch . || [ $? = 1 ]",
        f"rm -rf {SITE_DIR}; mkdir -p {SITE_DIR}; tar -C {SITE_DIR} -x",
    )
    settings = f"[ ! -e wp-config.php ] || {{ {_WORDPRESS_SETTINGS} }}; [ ! -d sites ] || {{ {_DRUPAL_SETTINGS} }}"
    _run(SERVER.name, f"set -e; cd {target}; {settings}")
    packages = _run(source.name, _LIST_LIBRARIES).replace("\n", " ")
    setup = Path(__file__).with_suffix(".sh").read_text()
    _run(SERVER.name, f"sh -c {quote(setup)} reference {target} {quote(packages)}")
    _pipe(
        f"mariadb-dump --single-transaction --add-drop-database --databases {database}; "
        f"mariadb -NBre 'SHOW GRANTS FOR {user}@localhost' | sed 's/$/;/'",
        "mariadb",
    )
    # Drupal's caches contain the paths of the cluster's code.
    caches = _run(SERVER.name, f"mariadb -NB {database} -e \"SHOW TABLES LIKE 'cache%'\"").split()
    _run(SERVER.name, f"mariadb {database} -e '{''.join(f'TRUNCATE {table}; ' for table in caches)}DO 0'")
    names = _run(source.name, r"sed -n 's/^127\.0\.80\.1 //p' /etc/hosts").split()
    _run(SERVER.name, f"echo 127.0.0.1 localhost {' '.join(names)} >> /etc/hosts")
    return target


def _run(name: str, command: str) -> str:
    node = next(node for node in (*NODES, *SPARES) if node.name == name)
    result = subprocess.run(
        access.build_ssh_command(node, command), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if result.returncode != 0:
        raise LabError(f"a command failed on {name}: {result.stderr.strip()[-500:] or command[:100]}")
    return result.stdout.strip()


def _pipe(source_command: str, target_command: str) -> None:
    """Pass the output of a command on the cluster's first node to a command on the reference server."""
    with subprocess.Popen(
        access.build_ssh_command(NODES[0], source_command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
    ) as source:
        target = subprocess.run(access.build_ssh_command(SERVER, target_command), stdin=source.stdout, check=False)
    if source.returncode or target.returncode:
        raise LabError(f"the site could not be copied to {SERVER.name}: is the cluster deployed? (script/demo)")
