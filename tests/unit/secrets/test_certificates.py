"""The cluster's CA, the certificates that it issues, and the checks of a user's certificate."""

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

from webha.ground.problem import list_messages
from webha.secrets.certificates import describe_renewal_reason, generate_ca, issue_certificate, parse_pem_certificates
from webha.secrets.decisions import (
    build_pem_bundle,
    describe_expiry,
    find_certificate_problems,
    find_site_certificate_problems,
)

NOW = datetime(2026, 11, 28, 12, tzinfo=UTC)
NOW_SECONDS = NOW.timestamp()
CA = generate_ca("hacloud", NOW)
NAMES = ["www.example.org", "10.0.0.250"]
PAIR = issue_certificate(CA, NAMES, NOW)
KEY, CHAIN = PAIR.split("-----BEGIN CERTIFICATE-----")
CHAIN = "-----BEGIN CERTIFICATE-----" + CHAIN


def add_days(days: float) -> datetime:
    return NOW + timedelta(days=days)


def test_certificate_from_the_cluster_ca_passes_standard_server_verification() -> None:
    builder = PolicyBuilder().store(Store([load_pem_x509_certificate(CA.encode())])).time(NOW)
    chain = builder.build_server_verifier(DNSName("www.example.org")).verify(
        load_pem_x509_certificate(PAIR.encode()), []
    )
    assert len(chain) == 2


def test_issued_certificate_matches_its_key_and_has_the_requested_names() -> None:
    assert find_certificate_problems(CHAIN, KEY, "www.example.org", NOW_SECONDS) == []
    assert parse_pem_certificates(PAIR)[0].names == set(NAMES)


@pytest.mark.parametrize(
    ("pair", "ca", "names", "now", "reason"),
    [
        (PAIR, CA, NAMES, NOW, ""),
        (PAIR, CA, NAMES, add_days(824 - 91), ""),
        (PAIR, CA, NAMES, add_days(824 - 89), "it ends soon"),
        (PAIR, CA, ["WWW.example.org", "10.0.0.250"], NOW, ""),
        (PAIR, CA, [*NAMES, "172.22.206.1"], NOW, "it is for other names"),
        (PAIR, generate_ca("hacloud", NOW), NAMES, NOW, "it is not of this authority"),
        ("no PEM at all", CA, NAMES, NOW, "it is not of this authority"),
    ],
)
def test_certificate_is_reissued_only_near_expiry_or_for_other_names_or_another_ca(
    pair: str, ca: str, names: list[str], now: datetime, reason: str
) -> None:
    assert describe_renewal_reason(pair, ca, names, now) == reason


def encode_key(key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey, password: bytes | None = None) -> str:
    encryption = BestAvailableEncryption(password) if password else NoEncryption()
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption).decode()


def load_key(text: str) -> ec.EllipticCurvePrivateKey:
    key = load_pem_private_key(text.encode(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    return key


OTHER_CA_CERTIFICATE = (
    "-----BEGIN CERTIFICATE-----" + generate_ca("hacloud", NOW).split("-----BEGIN CERTIFICATE-----")[1]
)
SHORT_KEY = encode_key(rsa.generate_private_key(65537, 1024))  # noqa: S505 (too short on purpose)
CA_CERTIFICATE = "-----BEGIN CERTIFICATE-----" + CA.split("-----BEGIN CERTIFICATE-----")[1]


@pytest.mark.parametrize(
    ("chain", "key", "name", "now", "message"),
    [
        (CHAIN + CA_CERTIFICATE, KEY, "10.0.0.250", NOW_SECONDS, None),
        (
            CHAIN,
            KEY,
            "example.org",
            NOW_SECONDS,
            "the certificate is for 10.0.0.250, www.example.org, but server_name is example.org",
        ),
        (CHAIN, KEY, "www.example.org", add_days(826).timestamp(), "'www.example.org' expired on 2029-03-01"),
        (CHAIN, KEY, "www.example.org", add_days(-2).timestamp(), "'www.example.org' is not valid before 2026-11-27"),
        (CHAIN, CA, "www.example.org", NOW_SECONDS, "the private key does not match the first certificate"),
        (
            CA_CERTIFICATE + CHAIN,
            KEY,
            "www.example.org",
            NOW_SECONDS,
            "but matches 'www.example.org': put the site's certificate first",
        ),
        (CHAIN + CHAIN, KEY, "www.example.org", NOW_SECONDS, None),
        (
            CHAIN + OTHER_CA_CERTIFICATE,
            KEY,
            "www.example.org",
            NOW_SECONDS,
            "the chain is out of order: CN=www.example.org is signed by",
        ),
        (CHAIN, encode_key(load_key(KEY), b"secret"), "www.example.org", NOW_SECONDS, "the key has a password"),
        (CHAIN, SHORT_KEY, "www.example.org", NOW_SECONDS, "the private key has 1024 bits: OpenSSL needs 2048"),
        (CHAIN, KEY + KEY, "www.example.org", NOW_SECONDS, "more than one private key"),
        (CHAIN, CHAIN, "www.example.org", NOW_SECONDS, "no readable PEM private key"),
        (KEY, KEY, "www.example.org", NOW_SECONDS, "no readable PEM certificate"),
        ("", "", "www.example.org", NOW_SECONDS, "no readable PEM certificate"),
    ],
)
def test_supplied_certificate_is_checked_for_host_name_expiry_matching_key_and_chain_order(
    chain: str, key: str, name: str, now: float, message: str | None
) -> None:
    problems = "; ".join(find_certificate_problems(chain, key, name, now))
    assert problems == "" if message is None else message in problems


@given(st.text(), st.text(), st.text())
def test_certificate_check_returns_messages_instead_of_crashing_on_arbitrary_input(
    chain: str, key: str, name: str
) -> None:
    assert all(
        isinstance(problem, str) and problem for problem in find_certificate_problems(chain, key, name, NOW_SECONDS)
    )
    assert all(
        isinstance(problem, str) and problem for problem in find_certificate_problems(CHAIN, key, name, NOW_SECONDS)
    )


def test_wildcard_certificate_matches_exactly_one_dns_label() -> None:
    certificate = parse_pem_certificates(issue_certificate(CA, ["*.example.org"], NOW))[0]
    assert certificate.is_valid_for_host("www.example.org")
    assert certificate.is_valid_for_host("WWW.EXAMPLE.ORG")
    assert not certificate.is_valid_for_host("example.org")
    assert not certificate.is_valid_for_host("a.www.example.org")
    assert not certificate.is_valid_for_host("10.example.org.1")
    assert certificate.host_name_patterns == (r"[a-z0-9_-]+\.example\.org",)
    assert replace(
        certificate, names=frozenset({'a"b.org', "a\nb", "a b", "b.org", "10.0.0.250", "::1"})
    ).host_name_patterns == (r"b\.org",)


class TestSiteCertificateOnNodes:
    DEPLOYED = tuple(parse_pem_certificates(PAIR))
    OTHER = tuple(parse_pem_certificates(issue_certificate(CA, NAMES, NOW)))

    def test_no_problem_is_reported_if_all_nodes_have_the_same_site_certificate(self) -> None:
        assert (
            list_messages(
                find_site_certificate_problems(dict.fromkeys(("one", "two", "three"), self.DEPLOYED), NOW_SECONDS)
            )
            == []
        )

    def test_unreadable_missing_and_differing_site_certificates_get_distinct_messages(self) -> None:
        assert list_messages(
            find_site_certificate_problems(
                {"one": None, "two": (), "three": self.DEPLOYED, "four": self.DEPLOYED, "five": self.OTHER}, NOW_SECONDS
            )
        ) == [
            "one: unknown, cannot read the site's certificate: ls -l /etc/apache2/webha-site.pem",
            "two: the site's key and certificate are not there: run tasks/apache.py",
            "five: the site's certificates differ from those on the other nodes: run tasks/apache.py",
        ]

    def test_site_certificate_that_expires_within_30_days_is_reported_once(self) -> None:
        chains = dict.fromkeys(("one", "two"), self.DEPLOYED)
        assert list_messages(find_site_certificate_problems(chains, add_days(824 - 31).timestamp())) == []
        assert list_messages(find_site_certificate_problems(chains, add_days(824 - 29.5).timestamp())) == [
            (
                "the certificate 'www.example.org' expires in 29 days, on 2029-03-01: run tasks/apache.py, "
                "with a new one where https is 'files'"
            )
        ]
        assert "expired on 2029-03-01" in describe_expiry(self.DEPLOYED, add_days(824).timestamp())


def test_pem_bundle_contains_only_the_key_and_each_certificate_once() -> None:
    text = build_pem_bundle(f"words\n{PAIR}more{CHAIN}{CA_CERTIFICATE}", f"{CHAIN}{KEY}")
    assert text == f"{KEY}{CHAIN}{CA_CERTIFICATE}"
    assert build_pem_bundle(text, text) == text


@pytest.mark.parametrize(
    ("ca", "message"),
    [
        (KEY + CA_CERTIFICATE, "the private key does not match the certificate"),
        (
            encode_key(rsa.generate_private_key(65537, 2048)) + CA_CERTIFICATE,
            "the private key is not an elliptic curve key",
        ),
        (generate_ca("old", add_days(-3700)), "the cluster's CA expired on 2026-10-09"),
    ],
)
def test_issuing_a_certificate_fails_with_the_reason_if_the_ca_is_unusable(ca: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        issue_certificate(ca, NAMES, NOW)


def test_issued_certificate_expires_no_later_than_its_ca() -> None:
    old = generate_ca("old", add_days(-3400))
    assert parse_pem_certificates(issue_certificate(old, NAMES, NOW))[0].ends == parse_pem_certificates(old)[0].ends


def test_short_lived_certificate_gets_an_expiry_warning_only_in_its_last_quarter() -> None:
    short = replace(parse_pem_certificates(PAIR)[0], begins=NOW_SECONDS, ends=NOW_SECONDS + 40 * 86400)
    assert describe_expiry([short], NOW_SECONDS + 29 * 86400) == ""
    assert "expires in 9 days" in describe_expiry([short], NOW_SECONDS + 30.5 * 86400)
