"""The files that ``site_quiet`` gives a cluster's only site. tests/lab/test_moving_in.py tests their effect."""

import pytest

from ..prepared import prepare


@pytest.mark.parametrize("is_quiet", [True, False])
def test_only_a_quiet_site_gets_the_rules_against_connections_mail_and_cron(is_quiet):
    texts = {
        template: text
        for task in ("apache", "drupal")
        for _, template, _, text in prepare(
            f"tasks/{task}.py", site_quiet=is_quiet, site_mail_relay="mail.example.org"
        ).rendered
    }
    assert ("meta skuid 33 jump" in texts.get("apache/block-outbound.sh.j2", "")) == is_quiet
    for template in ("apache/php.ini.j2", "apache/commands.ini.j2"):
        assert ("quiet-sendmail" in texts[template]) == is_quiet
    assert ("ConditionPathExists=!/\n" in texts["drupal/webha-cron.service.j2"]) == is_quiet
    assert ("automated_cron.settings" in texts["drupal/settings.php.j2"]) == is_quiet
