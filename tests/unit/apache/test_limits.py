"""The warning about an upload limit that post_max_size makes ineffective."""

import shutil
import subprocess

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.apache import limits
from webha.apache.limits import upload_limit_warning
from webha.ground.render import render
from webha.settings.schema import Settings

from ..prepared import prepare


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


def test_malformed_php_size_is_refused_while_the_deploy_is_planned():
    with pytest.raises(PyinfraError, match=r"(?s)nothing was changed.*memory_limit is '256 MB'"):
        prepare("tasks/apache.py", php_settings={"memory_limit": "256 MB"})


@pytest.mark.skipif(not shutil.which("php"), reason="needs PHP")
@pytest.mark.parametrize("name", ["memory_limit", "upload_max_filesize", "post_max_size"])
def test_early_check_of_sizes_agrees_with_php(tmp_path, name):
    for value in ("256M", "1g", "-1", "256 M", "0x10M", "268435456", "256MB", "1.5G", "much", "${SIZE}"):
        (tmp_path / "php.ini").write_text(render("apache/php.ini.j2", settings={name: value}))
        warning = subprocess.check_output(["php", "-n", "-c", tmp_path / "php.ini", "-r", ""], env={"SIZE": "1G"})
        assert bool(limits.find_size_problems({name: value})) == bool(warning), value
