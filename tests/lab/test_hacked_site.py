"""A site with awkward content harms nothing else, and ``webha clean`` removes harmless markers from it."""

import re
from collections.abc import Iterator
from pathlib import Path
from shlex import quote

import pytest

from tests import awkward_content
from tests.lab import nodes
from tests.lab.hosted_sites import CONFIRM, DATABASES, HostedSites, build_curl, read_status, run_php, sites
from tests.lab.test_power_cuts import FOLDER
from webha_node.site.cleaning.processes import KEPT_DIR
from webha_node.system.sites import get_site_root

__all__ = ["sites"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
OUTSIDE, SECRET = "/var/local/outside", "not-for-the-site"
JAR = "-b /run/cookies -c /run/cookies"
ADMIN_PAGES = {"main": "admin/people", "shop": "wp-admin/users.php"}
OWN_SALTS = {
    "main": ("sites/default/settings.local.php", "$settings['hash_salt'] = 'own salt';"),
    "shop": (
        ".webha-site/wp-config.local.php",
        (
            "foreach (['AUTH_KEY', 'AUTH_SALT', 'LOGGED_IN_KEY', 'LOGGED_IN_SALT', 'COOKIEHASH'] as $name) "
            "define($name, md5($name));"
        ),
    ),
}


def run_as(site: str, script: str) -> str:
    return f"cd /; runuser -u webha-{site} -- sh -ec {quote(script)}"


def run_sql(site: str, statements: str) -> str:
    client = f"mariadb -N --default-character-set=utf8mb4 {DATABASES[site]}"
    return nodes.on(nodes.find_active_node(), f"{client} -e {quote(statements)}")


@pytest.fixture
def awkward_site(sites: HostedSites) -> Iterator[str]:
    """Give the original of the staging site awkward content. What its links lead to must not even be read."""
    site = sites.original
    folder = f"{sites.locate_uploads(site)}/awkward"
    nodes.everywhere(
        f"mkdir -p {OUTSIDE}; echo {SECRET} > {OUTSIDE}/a.css; touch -ad 2001-01-01 {OUTSIDE} {OUTSIDE}/a.css"
    )
    describe_outside = f"stat -c '%U %a %X %Y %Z' {OUTSIDE} {OUTSIDE}/a.css"
    outside = nodes.everywhere(describe_outside)
    script = rf"""rm -rf {folder}; mkdir -p {folder}/pipes; cd {folder}; mkfifo pipes/.htaccess pipes/a.css
        ln -s {OUTSIDE} folder; ln -s {OUTSIDE}/a.css a.css; ln -s {OUTSIDE}/a.css .htaccess; ln -s loop loop
        ln -s "$(printf '\033[31m\n@@webha-begin code')" red
        for name in 'line\nbreak' '\033[31m.php' 'caf\351.php' --help '$(true)'
        do echo x > "$(printf -- "$name")"; done"""
    nodes.on("nodoha", run_as(site, script))
    statements = f'$db->multi_query("{awkward_content.SQL}"); while ($db->next_result());'
    assert (
        run_php(site, f"$db = {sites.build_login(site)}; $db->set_charset('utf8mb4'); {statements} echo 'ok';") == "ok"
    )
    yield site
    assert nodes.everywhere(describe_outside) == outside


def test_site_with_awkward_content_passes_through_every_command(
    sites: HostedSites, awkward_site: str, tmp_path: Path
) -> None:
    site = next(site for site in sites.folder.sites if site.name == awkward_site)
    chosen, uploads = ("--site", site.name), tmp_path / "uploads.tar"
    restore = ("restore", *chosen, *CONFIRM, "--no-before")
    site.write_archive(uploads, {"awkward/folder/new": "new", "awkward/pipes/a.css": "new"})
    import_uploads = ("import", *chosen, "--files", str(uploads))
    refusal = sites.run(*import_uploads, code=3)
    assert "the site has other uploads under the same names: awkward/pipes/a.css." in " ".join(refusal.split())
    commands = [
        ("backup",),
        ("drill", *chosen),
        ("export", *chosen, "--to", str(tmp_path / "export")),
        (*import_uploads, "--force"),
        ("repair", "--contents"),
        ("copy", site.name, "test", "--no-before"),
        ("clean", *chosen, *CONFIRM),
        (*restore, "--table", "plain"),
        (*restore, "--path", f"{site.upload_path}/awkward"),
    ]
    outputs = [refusal, sites.run("status", "--recheck", code=None), *(sites.run(*command) for command in commands)]
    if site.source:
        with site.change_source():
            outputs.append(sites.run("update", "--site", "test"))
        outputs += [sites.run("promote", "test", site.name), sites.run("rollback", *chosen, *CONFIRM)]
    outputs.append(sites.run(*restore))
    assert not re.findall(rf".*(?:\x1b|Traceback|{SECRET}).*", "".join(outputs))
    for name in (site.name, "test"):
        rows = run_sql(
            name, "SHOW TABLES LIKE 'marker'; SELECT HEX(v) FROM plain WHERE id=1; SELECT COUNT(*) FROM `--help`"
        )
        assert rows.split() == [awkward_content.ROW.encode().hex().upper(), "2"]
        assert read_status(name) == 200


def log_in(sites: HostedSites, site: str) -> None:
    password = sites.read_secret("drupal_admin_password", site)
    forms = {
        "main": ("user/login", f"name=admin&pass={password}&form_id=user_login_form"),
        "shop": ("wp-login.php", f"log=admin&pwd={password}"),
    }
    nodes.on("nodoha", f"rm -f /run/cookies; {build_curl(site, forms[site][0])} {JAR} -d {quote(forms[site][1])}")
    assert is_logged_in(site)


def is_logged_in(site: str) -> bool:
    return read_status(site, ADMIN_PAGES[site], "-b /run/cookies") == 200


@pytest.mark.parametrize("site", ["shop", "main"] if FOLDER else ["shop"])  # the lab's own first site has no logins
def test_no_marker_process_job_session_or_cookie_survives_the_clean_up(sites: HostedSites, site: str) -> None:
    uploads, user = sites.locate_uploads(site), f"webha-{site}"
    own_settings = f"{get_site_root(nodes.DOCROOT, site)}/{OWN_SALTS[site][0]}"
    nodes.on("nodoha", f"umask 022; echo {quote('<?php ' + OWN_SALTS[site][1])} > {own_settings}; sleep 4")
    nodes.everywhere("command -v at || (apt-get -q update; apt-get -qy install --no-install-recommends cron at)")
    markers = f"""setsid -f sh -c 'trap "" TERM HUP; sleep 1801' >/dev/null 2>&1
        echo '* * * * * sleep 1801' | crontab -; echo 'sleep 1801' | at now + 1 hour 2>/dev/null
        touch /var/cache/webha-twig@{site}/marker.php"""
    nodes.everywhere(run_as(site, markers))
    nodes.on(
        "nodoha", run_as(site, f"cd {uploads}; echo '<?php // marker' > marker.ico; ln -sf marker.ico marker-link")
    )
    log_in(sites, site)
    state = "session_id('marker'); session_start();"
    run_php(
        site,
        f"{state} $_SESSION['a'] = 1; session_write_close(); apcu_store('a', 1); "
        "exec('setsid -f sleep 1801 >/dev/null 2>&1');",
    )
    read_state = (
        f"{state} echo count($_SESSION), (int) apcu_fetch('a'); "
        f"try {{ {sites.build_login(site)}; echo 1; }} catch (Exception) {{ echo 0; }}"
    )
    assert run_php(site, read_state) == "111"
    if site == "shop":
        run_php(
            site,
            "require 'wp-load.php'; "
            "WP_Application_Passwords::create_new_application_password(1, ['name' => 'marker']);",
        )
        run_sql(site, "CREATE OR REPLACE TABLE saved LIKE wp_usermeta; INSERT saved SELECT * FROM wp_usermeta")
    old_salt, active = sites.read_secret("drupal_hash_salt", site), nodes.find_active_node()

    assert "--confirm hacloud" in " ".join(sites.run("clean", "--site", site, code=3).split())
    output = sites.run("clean", "--site", site, *CONFIRM, "--closed")
    for expected in (
        "admin, admin@",
        "marker.ico",
        "marker-link -> ",
        "encrypt",
        *["admin: marker"] * (site == "shop"),
    ):
        assert expected in output
    assert [read_status(site, path) for path in ("", "robots.txt", ".well-known/acme-challenge/a")] == [503] * 3
    assert read_status("main" if site == "shop" else "shop") == 200
    leftovers = (
        f"pgrep -f '^sleep 1801'; crontab -lu {user} 2>/dev/null; atq; "
        f"find /var/cache/webha-twig@{site} -name 'marker*'"
    )
    assert set(nodes.everywhere(leftovers).values()) == {""}
    kept = f"stat -c %a {KEPT_DIR}; grep -rqFe {old_salt} {KEPT_DIR} && grep -q 1801 {KEPT_DIR}/*/crontabs.{user}"
    assert set(nodes.everywhere(kept).values()) == {"700"}

    sites.run("clean", "--site", site, *CONFIRM)
    assert (read_status(site), is_logged_in(site), run_php(site, read_state)) == (200, False, "000")
    if site == "shop":  # a restore brings the tokens back, but the site's own salts no longer sign a cookie
        run_sql(site, "REPLACE wp_usermeta SELECT * FROM saved; DROP TABLE saved")
        assert not is_logged_in(site)
    log_in(sites, site)
    assert nodes.find_active_node() == active
    nodes.on("nodoha", f"rm {uploads}/marker.ico {uploads}/marker-link && echo '<?php' > {own_settings}")
