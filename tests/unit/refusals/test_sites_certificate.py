"""Somebody's certificate for the site that is of another name or key, or too old: nothing of it reaches a node."""

from datetime import UTC, datetime, timedelta

import pytest

from webha.secrets import certificates

from .nodes import CONVERGED, refused

NAME = "www.gonzalonazareno.com"


@pytest.fixture
def given(tmp_path):
    """Return what is refused of a key and a chain in files."""

    def tried(file, key, chain, **data):
        for name, text in (("key.pem", key), ("chain.pem", chain)):
            (tmp_path / name).write_text(text)
        files = {"https_certificate": str(tmp_path / "chain.pem"), "https_key": str(tmp_path / "key.pem")}
        return refused(file, suite=CONVERGED, https="files", galera_tls=False, gluster_tls=False, **files, **data)

    return tried


def test_https_certificate_with_a_wrong_name_a_wrong_key_or_a_past_expiry_date_is_refused(given):
    now = datetime.now(UTC)
    authority = certificates.generate_ca("theirs", now)
    pair = certificates.issue_certificate(authority, [NAME], now)
    assert f"it is for {NAME}, and server_name is x.org" in given("tasks/apache.py", pair, pair, server_name="x.org")
    chain = pair[pair.index("-----BEGIN CERTIFICATE-----") :]
    assert "the key is not that of its first certificate" in given("tasks/apache.py", authority, chain)
    old = certificates.issue_certificate(authority, [NAME], now - timedelta(days=900))
    assert "expired on" in given("tasks/apache.py", old, old)
