"""The site's step refuses settings that need a service which the Apache step has not started."""

from unittest.mock import patch

import pytest
from pyinfra.api.exceptions import PyinfraError

from ..prepared import DEPLOYED_WEB_TIER, FURTHER_SITES, NO_WEB_TIER, prepare


@pytest.mark.parametrize(
    ("settings", "message", "before", "started"),
    [
        (
            {"object_cache": True},
            "main has no object cache yet",
            {"sites": "main"},
            {"sites": "main", "caches": "main"},
        ),
        ({}, "main has no account and PHP-FPM yet", {}, {"sites": "main"}),
        (
            {"further_sites": FURTHER_SITES},
            "blog has no account and PHP-FPM yet",
            {"sites": "main"},
            {"sites": "main\nblog\ntest"},
        ),
    ],
)
def test_site_step_alone_is_refused_until_the_apache_step_has_started_its_services(settings, message, before, started):
    with patch.dict(NO_WEB_TIER, DEPLOYED_WEB_TIER | before):
        with pytest.raises(PyinfraError, match=f"(?s)nothing was changed.*{message}: run deploy.py"):
            prepare("tasks/drupal.py", **settings)
        assert prepare("deploy.py", **settings).operations
    with patch.dict(NO_WEB_TIER, DEPLOYED_WEB_TIER | started):
        assert prepare("tasks/drupal.py", **settings).operations
