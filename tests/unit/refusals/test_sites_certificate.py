"""A supplied certificate with a wrong name or key, or an expired one, is never sent to a node."""

from datetime import UTC, datetime, timedelta

import pytest

from webha.secrets import certificates

from .nodes import CONVERGED, refused

NAME = "www.gonzalonazareno.com"


@pytest.fixture
def get_refusal(tmp_path):
    """Return a function that gives the refusal for a key and a certificate chain."""

    def deploy_with(file, key, chain, **data):
        for name, text in (("key.pem", key), ("chain.pem", chain)):
            (tmp_path / name).write_text(text)
        files = {"https_certificate": str(tmp_path / "chain.pem"), "https_key": str(tmp_path / "key.pem")}
        return refused(file, suite=CONVERGED, https="files", galera_tls=False, gluster_tls=False, **files, **data)

    return deploy_with


def test_https_certificate_with_a_wrong_name_a_wrong_key_or_a_past_expiry_date_is_refused(get_refusal):
    now = datetime.now(UTC)
    ca = certificates.generate_ca("theirs", now)
    pair = certificates.issue_certificate(ca, [NAME], now)
    assert f"the certificate is for {NAME}, but server_name is x.org" in get_refusal(
        "tasks/apache.py", pair, pair, server_name="x.org"
    )
    chain = pair[pair.index("-----BEGIN CERTIFICATE-----") :]
    assert "the private key does not match the first certificate" in get_refusal("tasks/apache.py", ca, chain)
    old = certificates.issue_certificate(ca, [NAME], now - timedelta(days=900))
    assert "expired on" in get_refusal("tasks/apache.py", old, old)
