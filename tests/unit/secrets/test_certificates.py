"""The cluster's authority, what it signs, and what is said of somebody's certificate."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509 import DNSName, load_pem_x509_certificate
from cryptography.x509.verification import PolicyBuilder, Store
from hypothesis import given
from hypothesis import strategies as st

from webha.secrets.certificates import describe_renewal_reason, generate_ca, issue_certificate, parse_pem_certificates
from webha.secrets.decisions import (
    build_pem_bundle,
    describe_expiry,
    find_certificate_problems,
    find_site_certificate_problems,
)

NOW = datetime(2026, 11, 28, 12, tzinfo=UTC)
AT = NOW.timestamp()
CA = generate_ca("hacloud", NOW)
NAMES = ["www.example.org", "10.0.0.250"]
PAIR = issue_certificate(CA, NAMES, NOW)
KEY, CHAIN = PAIR.split("-----BEGIN CERTIFICATE-----")
CHAIN = "-----BEGIN CERTIFICATE-----" + CHAIN


def later(days: float) -> datetime:
    return NOW + timedelta(days=days)


def test_certificate_from_the_cluster_ca_passes_standard_server_verification() -> None:
    builder = PolicyBuilder().store(Store([load_pem_x509_certificate(CA.encode())])).time(NOW)
    chain = builder.build_server_verifier(DNSName("www.example.org")).verify(
        load_pem_x509_certificate(PAIR.encode()), []
    )
    assert len(chain) == 2


def test_issued_certificate_matches_its_key_and_has_the_requested_names() -> None:
    assert find_certificate_problems(CHAIN, KEY, "www.example.org", AT) == []
    assert parse_pem_certificates(PAIR)[0].names == set(NAMES)


@pytest.mark.parametrize(
    ("pair", "ca", "names", "now", "why"),
    [
        (PAIR, CA, NAMES, NOW, ""),
        (PAIR, CA, NAMES, later(824 - 91), ""),
        (PAIR, CA, NAMES, later(824 - 89), "it ends soon"),
        (PAIR, CA, ["WWW.example.org", "10.0.0.250"], NOW, ""),
        (PAIR, CA, [*NAMES, "172.22.206.1"], NOW, "it is for other names"),
        (PAIR, generate_ca("hacloud", NOW), NAMES, NOW, "it is not of this authority"),
        ("no PEM at all", CA, NAMES, NOW, "it is not of this authority"),
    ],
)
def test_certificate_is_reissued_only_near_expiry_or_for_other_names_or_another_ca(
    pair: str, ca: str, names: list[str], now: datetime, why: str
) -> None:
    assert describe_renewal_reason(pair, ca, names, now) == why


def pem(key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey, password: bytes | None = None) -> str:
    encryption = BestAvailableEncryption(password) if password else NoEncryption()
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption).decode()


def of(text: str) -> ec.EllipticCurvePrivateKey:
    key = load_pem_private_key(text.encode(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    return key


FORGED = "-----BEGIN CERTIFICATE-----" + generate_ca("hacloud", NOW).split("-----BEGIN CERTIFICATE-----")[1]
SHORT = pem(rsa.generate_private_key(65537, 1024))  # noqa: S505 (one that is refused)
CA_CERTIFICATE = "-----BEGIN CERTIFICATE-----" + CA.split("-----BEGIN CERTIFICATE-----")[1]


@pytest.mark.parametrize(
    ("chain", "key", "name", "now", "words"),
    [
        (CHAIN + CA_CERTIFICATE, KEY, "10.0.0.250", AT, None),
        (CHAIN, KEY, "example.org", AT, "it is for 10.0.0.250, www.example.org, and server_name is example.org"),
        (CHAIN, KEY, "www.example.org", later(826).timestamp(), "'www.example.org' expired on 2029-03-01"),
        (CHAIN, KEY, "www.example.org", later(-2).timestamp(), "'www.example.org' is not valid before 2026-11-27"),
        (CHAIN, CA, "www.example.org", AT, "the key is not that of its first certificate"),
        (CA_CERTIFICATE + CHAIN, KEY, "www.example.org", AT, "but of 'www.example.org': the site's comes first"),
        (CHAIN + CHAIN, KEY, "www.example.org", AT, None),
        (CHAIN + FORGED, KEY, "www.example.org", AT, "the chain is out of order: CN=www.example.org is signed by"),
        (CHAIN, pem(of(KEY), b"secret"), "www.example.org", AT, "the key has a password"),
        (CHAIN, SHORT, "www.example.org", AT, "the key has 1024 bits: OpenSSL needs 2048"),
        (CHAIN, KEY + KEY, "www.example.org", AT, "more than one private key"),
        (CHAIN, CHAIN, "www.example.org", AT, "no readable PEM private key"),
        (KEY, KEY, "www.example.org", AT, "no readable PEM certificate"),
        ("", "", "www.example.org", AT, "no readable PEM certificate"),
    ],
)
def test_user_certificate_is_checked_for_name_validity_period_key_and_chain_order(
    chain: str, key: str, name: str, now: float, words: str | None
) -> None:
    said = "; ".join(find_certificate_problems(chain, key, name, now))
    assert said == "" if words is None else words in said


@given(st.text(), st.text(), st.text())
def test_certificate_check_returns_messages_instead_of_crashing_on_arbitrary_input(
    chain: str, key: str, name: str
) -> None:
    assert all(isinstance(one, str) and one for one in find_certificate_problems(chain, key, name, AT))
    assert all(isinstance(one, str) and one for one in find_certificate_problems(CHAIN, key, name, AT))


def test_wildcard_certificate_matches_exactly_one_dns_label() -> None:
    one = parse_pem_certificates(issue_certificate(CA, ["*.example.org"], NOW))[0]
    assert one.is_valid_for_host("www.example.org")
    assert one.is_valid_for_host("WWW.EXAMPLE.ORG")
    assert not one.is_valid_for_host("example.org")
    assert not one.is_valid_for_host("a.www.example.org")
    assert not one.is_valid_for_host("10.example.org.1")
    assert one.host_name_patterns == (r"[a-z0-9_-]+\.example\.org",)
    assert replace(
        one, names=frozenset({'a"b.org', "a\nb", "a b", "b.org", "10.0.0.250", "::1"})
    ).host_name_patterns == (r"b\.org",)


class TestOnTheNodes:
    MINE = tuple(parse_pem_certificates(PAIR))
    OTHER = tuple(parse_pem_certificates(issue_certificate(CA, NAMES, NOW)))

    def test_no_problem_is_reported_if_all_nodes_have_the_same_site_certificate(self) -> None:
        assert find_site_certificate_problems(dict.fromkeys(("one", "two", "three"), self.MINE), AT) == []

    def test_unreadable_missing_and_differing_site_certificates_get_distinct_messages(self) -> None:
        assert find_site_certificate_problems(
            {"one": None, "two": (), "three": self.MINE, "four": self.MINE, "five": self.OTHER}, AT
        ) == [
            "one: unknown, cannot read the site's certificate: check /etc/apache2/webha-site.pem on that node",
            "two: the site's key and certificate are not there: run tasks/apache.py",
            "five: the site's certificates are not the other nodes': run tasks/apache.py",
        ]

    def test_site_certificate_that_expires_within_30_days_is_reported_once(self) -> None:
        held = dict.fromkeys(("one", "two"), self.MINE)
        assert find_site_certificate_problems(held, later(824 - 31).timestamp()) == []
        assert find_site_certificate_problems(held, later(824 - 29.5).timestamp()) == [
            (
                "the certificate 'www.example.org' expires in 29 days, on 2029-03-01: run tasks/apache.py, "
                "with a new one where https is 'files'"
            )
        ]
        assert "expired on 2029-03-01" in describe_expiry(self.MINE, later(824).timestamp())


def test_pem_bundle_contains_only_the_key_and_each_certificate_once() -> None:
    text = build_pem_bundle(f"words\n{PAIR}more{CHAIN}{CA_CERTIFICATE}", f"{CHAIN}{KEY}")
    assert text == f"{KEY}{CHAIN}{CA_CERTIFICATE}"
    assert build_pem_bundle(text, text) == text


@pytest.mark.parametrize(
    ("ca", "words"),
    [
        (KEY + CA_CERTIFICATE, "its key is not that of its certificate"),
        (pem(rsa.generate_private_key(65537, 2048)) + CA_CERTIFICATE, "its key has a different type"),
        (generate_ca("old", later(-3600)), "it ends on 2027-01-17, too soon"),
    ],
)
def test_issuing_a_certificate_fails_with_the_reason_if_the_ca_is_unusable(ca: str, words: str) -> None:
    with pytest.raises(ValueError, match=words):
        issue_certificate(ca, NAMES, NOW)


def test_issued_certificate_expires_no_later_than_its_ca() -> None:
    old = generate_ca("old", later(-3400))
    assert parse_pem_certificates(issue_certificate(old, NAMES, NOW))[0].ends == parse_pem_certificates(old)[0].ends


def test_short_lived_certificate_gets_an_expiry_warning_only_in_its_last_quarter() -> None:
    short = replace(parse_pem_certificates(PAIR)[0], begins=AT, ends=AT + 40 * 86400)
    assert describe_expiry([short], AT + 29 * 86400) == ""
    assert "expires in 9 days" in describe_expiry([short], AT + 30.5 * 86400)
