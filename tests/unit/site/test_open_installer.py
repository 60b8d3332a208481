"""The warning about a web installer that is still open after the owner has used it."""

import pytest

from webha.site.decisions import describe_exposed_installer

from .test_drupal import build_site_state


@pytest.mark.parametrize(
    ("state", "is_blocked", "is_reported"),
    [
        (build_site_state(app="drupal", tables=70), False, True),
        (build_site_state(app="drupal", tables=70), True, False),
        (build_site_state(app="drupal", tables=0), False, False),  # the installer is still needed
        (build_site_state(app="drupal", tables=9, installing=True), False, False),
        (build_site_state(app="wordpress", tables=12), False, False),  # WordPress blocks its own installer
        (None, False, False),
    ],
)
def test_owner_is_warned_if_drupals_web_installer_is_still_open_after_installation(state, is_blocked, is_reported):
    assert bool(describe_exposed_installer(state, is_blocked)) == is_reported
