"""The entries of a user's Secret. They stay as they are while they are good."""

import secrets
from collections.abc import Mapping
from typing import TypeAlias, cast

from cryptography import x509
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, load_pem_private_key, pkcs12

from barnabas.kube.api.objects import Object, secret_data
from barnabas.kube.certificates.authority import Authority, Leaf
from barnabas.kube.entities.connections import Credentials
from barnabas.kube.entities.secrets import texts_in
from barnabas.kube.entities.settings import jaas_config, properties_text
from barnabas.operations.declared.user_plans import MECHANISM

Entries: TypeAlias = dict[str, str | bytes]


def password_entries(name: str, old: Object | None, given: str | None) -> Entries:
    password = given or texts_in(old).get("password") or secrets.token_hex(16)
    return {"password": password, "sasl.jaas.config": jaas_config(name, password, MECHANISM)}


def certificate_entries(name: str, old: Object | None, authority: Authority, now: float) -> Entries:
    texts = texts_in(old)
    before = Leaf(texts.get("user.crt", ""), texts.get("user.key", ""))
    leaf = authority.keep(before, f"CN={name}", now=now)
    store, password = secret_data(old or {}).get("user.p12"), texts.get("user.password")
    if leaf is not before or not store or not password:
        password = password or secrets.token_hex(16)
        store = _pkcs12(name, leaf, password)
    return {
        "ca.crt": authority.certificate,
        "user.crt": leaf.certificate,
        "user.key": leaf.key,
        "user.p12": store,
        "user.password": password,
    }


def client_entries(own: Mapping[str, str | bytes], bootstrap: str, trusted: str | None) -> Entries:
    """All that a client needs for one listener. `trusted` is None without TLS, and empty for the system's CAs."""
    mechanism = MECHANISM if "password" in own else ""
    settings = {"bootstrap.servers": bootstrap, **Credentials(trusted is not None, mechanism=mechanism).properties("")}
    entries: Entries = dict(settings)
    if trusted:
        settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": trusted}
    if mechanism:
        settings["sasl.jaas.config"] = str(own["sasl.jaas.config"])
    else:
        settings["ssl.keystore.type"] = "PEM"
        settings["ssl.keystore.key"] = str(own["user.key"])
        settings["ssl.keystore.certificate.chain"] = str(own["user.crt"])
    return entries | {"client.properties": properties_text(settings)}


def _pkcs12(name: str, leaf: Leaf, password: str) -> bytes:
    certificate, *chain = x509.load_pem_x509_certificates(leaf.certificate.encode())
    key = cast("pkcs12.PKCS12PrivateKeyTypes", load_pem_private_key(leaf.key.encode(), None))
    encryption = BestAvailableEncryption(password.encode())
    return pkcs12.serialize_key_and_certificates(name.encode(), key, certificate, chain, encryption)
