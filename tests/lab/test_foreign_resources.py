"""A deploy never overwrites a site's own settings or other unmanaged files."""

from collections.abc import Iterator

import pytest

from tests.lab.nodes import DOCROOT, converge, on, page, pyinfra

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

SETTINGS = f"{DOCROOT}/sites/default/settings.php"
VALUES = f"{DOCROOT}/sites/default/settings.webha.php"
RESET = ("tasks/reset.py", "--data", "confirm=hacloud", "--data", "before=False")


@pytest.fixture
def unmanaged_settings() -> Iterator[str]:
    """A working settings.php without the marker of a managed file."""
    on(
        "nodoha",
        f"cp -a {SETTINGS} /root/settings.php; sed -i '2s/.*/\\/\\/ The settings of our own site./' {SETTINGS}",
    )
    yield on("nodoha", f"cat {SETTINGS}")
    on("nodoha", f"mv /root/settings.php {SETTINGS}; rm -f {VALUES}")
    assert converge("tasks/drupal.py").converged


@pytest.mark.parametrize("data", [(), ("--data", "site_install=False")], ids=["install", "no install"])
def test_deploy_keeps_a_user_written_drupal_settings_php(unmanaged_settings: str, data: tuple[str, ...]) -> None:
    run = converge("tasks/drupal.py", *data)
    assert on("nodoha", f"cat {SETTINGS}") == unmanaged_settings
    assert "include $app_root . '/' . $site_path . '/settings.webha.php';" in run.text
    assert on("nodoha", f"stat -c '%a %U:%G' {VALUES}") == "440 root:webha-main"
    assert converge("tasks/drupal.py", *data).converged
    on(
        "nodoha",
        f"""printf "%s\\n" "include \\$app_root . '/' . \\$site_path . '/settings.webha.php';" >> {SETTINGS}""",
    )
    assert "settings.webha.php" not in converge("tasks/drupal.py", *data).text
    assert "<title>" in page()
    assert (
        on(
            "nodoha2",
            (
                f'php -r \'$app_root = "{DOCROOT}"; $site_path = "sites/default"; require "{SETTINGS}"; '
                'echo $databases["default"]["default"]["database"];\''
            ),
        )
        == "drupal"
    )


def test_deploy_refuses_to_overwrite_a_php_ini_file_that_it_did_not_write() -> None:
    path = "/etc/php/*/fpm/conf.d/90-webha.ini"
    on("nodoha2", f"cp -a {path} /root/90-webha.ini; printf '; theirs\\n\\n\\n\\n\\n' > $(echo {path})")
    try:
        run = pyinfra("tasks/apache.py", "-y")
        assert run.code == 1
        assert "90-webha.ini exists, but was not written by pyinfra-webha" in run.text
    finally:
        # Overwrite it in place: a rename changes the directory, which rightly makes the next run reload PHP-FPM.
        on("nodoha2", f"cp -a /root/90-webha.ini $(echo {path}); rm /root/90-webha.ini")
    assert converge("tasks/apache.py").converged
