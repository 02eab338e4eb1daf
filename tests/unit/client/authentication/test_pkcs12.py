"""Key stores and trust stores of Java's users: clients and nodes take them as they are."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12

from barnabas.client.errors import ConfigurationError
from barnabas.client.security import SecuritySettings, security_of
from barnabas.client.tls.pkcs12 import read_pkcs12
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.tls import TlsListener
from tests.support.security.tls import HOST, STORES, authority

PASSWORD = "changeit"


@pytest.fixture(scope="module")
def keystore(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """With a key, its certificate and that of the authority."""
    path = tmp_path_factory.mktemp("stores") / "keystore.p12"
    issued = authority().issue_cert(HOST)
    key = serialization.load_pem_private_key(issued.private_key_pem.bytes(), None)
    certificate = x509.load_pem_x509_certificate(issued.cert_chain_pems[0].bytes())
    signer = x509.load_pem_x509_certificate(authority().cert_pem.bytes())
    protection = serialization.BestAvailableEncryption(PASSWORD.encode())
    path.write_bytes(pkcs12.serialize_key_and_certificates(b"node", key, certificate, [signer], protection))  # type: ignore[arg-type]
    return path


@pytest.fixture(scope="module")
def truststore(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """As `keytool` makes one."""
    if shutil.which("keytool") is None:
        pytest.skip("keytool is not on the PATH")
    directory = tmp_path_factory.mktemp("stores")
    authority().cert_pem.write_to_path(directory / "authority.pem")
    command = ["keytool", "-importcert", "-noprompt", "-alias", "a", "-file", "authority.pem", "-storetype", "PKCS12"]
    subprocess.run(
        [*command, "-keystore", "trust.p12", "-storepass", PASSWORD], cwd=directory, check=True, capture_output=True
    )
    return directory / "trust.p12"


def test_a_node_shows_its_certificate(keystore: Path) -> None:
    settings = {"listeners": "SSL://:9092", "ssl.keystore.type": "PKCS12", "ssl.keystore.location": keystore}
    listener = TlsListener(Settings.of({**settings, "ssl.keystore.password": PASSWORD}), "SSL")
    assert listener.certificate_end > 0
    with pytest.raises(SettingsError, match="a PKCS12 store that needs its password"):
        TlsListener(Settings.of(settings), "SSL")
    with pytest.raises(SettingsError, match="cannot be opened with its password") as failed:
        TlsListener(Settings.of({**settings, "ssl.keystore.password": "wrong"}), "SSL")
    assert "wrong" not in str(failed.value)


def test_a_client_with_both_stores(keystore: Path, truststore: Path) -> None:
    settings: SecuritySettings = {
        "security_protocol": "SSL",
        "ssl_cafile": str(truststore),
        "ssl_ca_password": PASSWORD,
        "ssl_certfile": str(keystore),
        "ssl_key_password": PASSWORD,
    }
    context = security_of(settings).tls
    assert context is not None
    assert len(context.get_ca_certs()) == 1
    with pytest.raises(ConfigurationError, match=r"trust\.p12 is a PKCS12 store that"):
        security_of({**settings, "ssl_ca_password": "wrong"})


def test_pem_text_itself(keystore: Path) -> None:
    issued: trustme.LeafCert = authority().issue_cert("me")
    key = issued.private_key_pem.bytes().decode()
    settings: SecuritySettings = {
        "security_protocol": "SSL",
        "ssl_cafile": authority().cert_pem.bytes().decode(),
        "ssl_certfile": issued.cert_chain_pems[0].bytes().decode(),
        "ssl_keyfile": key,
    }
    context = security_of(settings).tls
    assert context is not None
    assert len(context.get_ca_certs()) == 1
    with pytest.raises(ConfigurationError) as failed:
        security_of({**settings, "ssl_keyfile": authority().issue_cert("you").private_key_pem.bytes().decode()})
    assert "PEM text" in str(failed.value)
    assert "PRIVATE KEY" not in str(failed.value)


def trusted(path, password):
    store = read_pkcs12(path.read_bytes(), password, None, with_keys=False)
    return {x509.load_der_x509_certificate(each.encoded).subject.rfc4514_string() for each in store.trusted}


@pytest.mark.parametrize(
    ("name", "as_in_java"),
    [
        ("node.p12", {"CN=node"}),
        ("java-8.p12", {"CN=node"}),
        ("two-passwords.p12", {"CN=node"}),
        ("several.p12", {"CN=client", "CN=expired", "CN=server", "CN=server-rsa"}),
        ("node-and-ca.p12", {"CN=node", "CN=ca"}),
        ("trust.p12", {"CN=ca"}),
    ],
)
def test_the_cas_in_the_chain_of_a_key_are_not_trusted(name, as_in_java):
    assert trusted(STORES / name, "store-secret") == as_in_java


def test_a_store_of_openssl_trusts_its_own_certificate_or_all_if_it_has_no_key(tmp_path):
    issued = authority().issue_cert(HOST)
    key = serialization.load_pem_private_key(issued.private_key_pem.bytes(), None)
    own = x509.load_pem_x509_certificate(issued.cert_chain_pems[0].bytes())
    signer = x509.load_pem_x509_certificate(authority().cert_pem.bytes())
    named = [pkcs12.PKCS12Certificate(signer, b"root")]
    protection = serialization.BestAvailableEncryption(PASSWORD.encode())
    for has, expected in (((key, own), own), ((None, None), signer)):
        (tmp_path / "p").write_bytes(pkcs12.serialize_key_and_certificates(b"node", *has, named, protection))
        assert trusted(tmp_path / "p", PASSWORD) == {expected.subject.rfc4514_string()}
