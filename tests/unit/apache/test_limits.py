"""A limit of PHP's that another one makes useless is said."""

import pytest

from webha.apache.limits import upload_limit_warning
from webha.settings.schema import Settings


@pytest.mark.parametrize(
    ("own", "said"),
    [
        ({}, False),
        ({"upload_max_filesize": "256M"}, True),
        ({"upload_max_filesize": "1g"}, True),
        ({"upload_max_filesize": 268435456}, True),
        ({"upload_max_filesize": "256M", "post_max_size": "256M"}, False),
        ({"upload_max_filesize": "256M", "post_max_size": "0"}, False),
        ({"upload_max_filesize": "16M", "post_max_size": None}, True),  # PHP's own: 8M
        ({"upload_max_filesize": None, "post_max_size": "1M"}, True),  # PHP's own: 2M
        ({"upload_max_filesize": "much"}, False),  # PHP itself refuses that
    ],
)
def test_warning_is_shown_if_upload_max_filesize_exceeds_post_max_size(own, said):
    words = upload_limit_warning(Settings({"php_settings": own}).php_settings)
    assert bool(words) is said
    assert not said or "set post_max_size to" in words
