"""The page store on a site whose PHP is confined by open_basedir."""

import os
import time

import pytest

from ..node.mariadb import PRESENT, server  # noqa: F401 (fixture)
from ..patch.wordpress import CODE
from .real_server import needs_apache
from .real_wordpress import assert_cached, run_wordpress

pytestmark = [needs_apache, PRESENT, pytest.mark.skipif(not CODE.is_dir(), reason="needs wordpress")]


@pytest.mark.usefixtures("server")
def test_page_expires_soon_because_php_cannot_list_the_data_files_that_it_read(tmp_path, monkeypatch):
    (tmp_path / "confined.ini").write_text("open_basedir = /\n")
    monkeypatch.setenv("PHP_INI_SCAN_DIR", f":{tmp_path}")
    with run_wordpress() as site:
        site.warm(site.add_page("return '';"))  # WordPress writes its rewrite rules at the first request
        prices = site.server.write("/uploads/prices.csv", "10")
        os.utime(prices, (1e9, 1e9))
        path = site.add_page(f"return file_get_contents('{prices}');")
        assert_cached(site, path, "10")
        assert site.read_entry(path)["expires_at"] <= time.time() + 6
