"""Debian's WordPress behind the real Apache, with a real MariaDB and the page store's background work."""

import json
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from email.message import Message
from itertools import count
from threading import Event, Thread
from typing import Any

from webha.ground import render
from webha_node.site import page_store
from webha_node.system import sql

from ..patch.wordpress import CODE
from ..prepared import prepare
from .real_server import Server, run_apache

HOST = "localhost"
DESKTOP = "Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:140.0) Gecko/20100101 Firefox/140.0"
PHONE = "Mozilla/5.0 (Linux; Android 14; Pixel 8) AppleWebKit/537.36 Chrome/139.0.0.0 Mobile Safari/537.36"
# A page's content is PHP code, whose result is shown.
_THEME = """<?php
the_post();
$text = is_404() ? 'missing' : (post_password_required() ? 'locked' : eval(get_post()->post_content));
echo '<html lang="en">', get_option('blogname'), ': ', $text;
"""
_INSTALLER = """
function wp_new_blog_notification() {}
$GLOBALS['wp_filter']['pre_http_request'][0][] = ['accepted_args' => 0, 'function' => fn () => new WP_Error('test')];
define('WP_INSTALLING', true);
require 'wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
wp_install('Site', 'admin', 'admin@example.org', false);
update_option('permalink_structure', '/%postname%/');
update_option('rewrite_rules', '');
update_option('default_category', 0); // its number of posts would be part of every page
update_option('template', 'test');
update_option('stylesheet', 'test');
"""
_numbers = count()


@dataclass(frozen=True)
class Answer:
    status: int
    text: str  # what the page's code has returned
    body: str
    headers: Message

    @property
    def is_hit(self) -> bool:
        return self.headers.get("X-Cache", "").startswith("HIT")


def wait_for(condition: Callable[[], object], description: str) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"timed out: {description}"
        time.sleep(0.05)


def wait_for_next_second() -> None:
    """Wait until the cache must notice a change that has just been made."""
    time.sleep(1.01 - time.time() % 1)


class WordPress:
    def __init__(self, server: Server) -> None:
        self.server, self.is_active = server, True

    def run_php(self, code: str) -> str:
        """Run PHP code on the command line, as wp-cli and cron do."""
        script = code if "wp-load.php" in code else f"require 'wp-load.php'; kses_remove_filters(); {code}"
        command = ["setpriv", "--reuid=www-data", "php", "-d", "error_reporting=1", "-r", script]
        return subprocess.check_output(command, cwd=self.server.root, text=True)

    def add_page(self, code: str) -> str:
        """Publish a post that shows the result of the code, and return its path. $post is known to change_post."""
        name = f"story-{next(_numbers)}"
        fields = f"'post_name' => '{name}', 'post_title' => 'Title', 'post_status' => 'publish', 'post_author' => 1"
        self.run_php(f"wp_insert_post([{fields}, 'post_content' => wp_slash(hex2bin('{code.encode().hex()}'))]);")
        return f"/{name}/"

    def change_post(self, path: str, code: str) -> None:
        self.run_php(f"$id = get_page_by_path('{path}', OBJECT, 'post')->ID; {code}")

    def visit(self, path: str, source: str = "127.0.0.1", **headers: str) -> Answer:
        status, body, received = self.server.ask(path, source=source, **{"Host": HOST, "User_Agent": DESKTOP} | headers)
        return Answer(status, body.partition(": ")[2], body, received)

    def wait_for_queue(self) -> None:
        wait_for(lambda: not any((self.server.store / "queue").iterdir()), "the queue is empty")

    def warm(self, path: str, source: str = "127.0.0.1", **headers: str) -> Answer:
        """Visit a page until it is cached, or four times. Return the last answer."""
        for _ in range(4):
            if (answer := self.visit(path, source, **headers)).is_hit:
                break
            self.wait_for_queue()
        return answer

    def read_entry(self, path: str) -> dict[str, Any]:
        """Return a page's entry in the store, without its body."""
        code = """foreach (glob("$argv[1]/*") as $file) if ($stored = @file_get_contents($file)) // it may have expired
            echo json_encode(['body' => ''] + unserialize(gzinflate($stored))), "\\n";"""
        lines = subprocess.check_output(["php", "-r", code, self.server.store / "entries"]).splitlines()
        entries = map(json.loads, lines)
        return next(entry for entry in entries if entry["request"]["REQUEST_URI"] == path)

    def wait_for_sweep(self) -> None:
        wait_for((self.server.store / "checked").exists, "a sweep has finished")


def assert_cached(site: WordPress, path: str, text: str, **headers: str) -> None:
    answer = site.warm(path, **headers)
    assert (answer.text, answer.is_hit) == (text, True), answer.headers


def _install_code(server: Server) -> None:
    unused = shutil.ignore_patterns("wp-content", "wp-config.php", ".htaccess", "*.js", "*.crt", "ID3")
    shutil.copytree(CODE, server.root, ignore=unused, ignore_dangling_symlinks=True, dirs_exist_ok=True)
    server.publish("wp-content/themes/test/index.php", _THEME)
    server.publish("wp-content/themes/test/style.css", "/* Theme Name: Test */")
    server.publish(".webha-site/wp-config.local.php", "")
    template = "wordpress/wp-config.php.j2"
    rendered = prepare("tasks/drupal.py", app="wordpress").rendered
    values = next(values for _, name, values, _ in rendered if name == template and not values["closed"])
    values |= {"database": "drupal", "user": "web", "password": "of the site", "trusted_hosts": ["."]}
    text = render.render(template, **values).replace("/run/mysqld/mysqld.sock", sql.SOCKET_PATH)
    server.publish("wp-config.php", server.relocate(text))


@contextmanager
def run_wordpress(**settings: object) -> Iterator[WordPress]:
    """Install and serve WordPress. The fixture ``server`` of tests/unit/node/mariadb.py must be active."""
    with run_apache(app="wordpress", **settings) as server:
        _install_code(server)
        site, worker, is_stopped = WordPress(server), page_store.Worker("main"), Event()
        site.run_php(_INSTALLER)
        worker.lookup_socket, worker.low_socket = map(server.relocate, (worker.lookup_socket, worker.low_socket))
        worker.health_socket = server.relocate(worker.health_socket)
        worker.folder, worker.hang_marker = server.store, server.write(str(worker.hang_marker), "")
        worker.script = server.root / "index.php"

        def work() -> None:
            while not is_stopped.wait(min(0.1, worker.run_step(site.is_active))):
                pass

        thread = Thread(target=work)
        thread.start()
        try:
            wait_for((server.store / "generation").exists, "the background work has begun")
            yield site
        finally:
            is_stopped.set()
            thread.join()
