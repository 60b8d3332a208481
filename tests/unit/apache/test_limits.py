"""The warning about an upload limit that post_max_size makes ineffective."""

import pytest

from webha.apache.limits import upload_limit_warning
from webha.settings.schema import Settings


@pytest.mark.parametrize(
    ("php_settings", "warns"),
    [
        ({}, False),
        ({"upload_max_filesize": "256M"}, True),
        ({"upload_max_filesize": "1g"}, True),
        ({"upload_max_filesize": 268435456}, True),
        ({"upload_max_filesize": "256M", "post_max_size": "256M"}, False),
        ({"upload_max_filesize": "256M", "post_max_size": "0"}, False),
        ({"upload_max_filesize": "16M", "post_max_size": None}, True),  # PHP's default: 8M
        ({"upload_max_filesize": None, "post_max_size": "1M"}, True),  # PHP's default: 2M
        ({"upload_max_filesize": "much"}, False),  # PHP itself refuses that
    ],
)
def test_warning_is_shown_if_upload_max_filesize_exceeds_post_max_size(php_settings, warns):
    warning = upload_limit_warning(Settings({"php_settings": php_settings}).php_settings)
    assert bool(warning) is warns
    assert not warns or "set post_max_size to" in warning
