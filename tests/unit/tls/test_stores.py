"""Keystores, truststores and PEM text open as they do in Java, for nodes and for clients."""

from __future__ import annotations

import re
from contextlib import suppress

import pytest
from cryptography.hazmat.primitives.serialization import PrivateFormat

from barnabas.client.errors import ConfigurationError
from barnabas.client.tls.certificates import SERVER
from barnabas.client.tls.properties import context_of_properties
from barnabas.client.tls.settings import TlsMistake
from barnabas.client.tls.stores import read_authorities, read_identity
from barnabas.runtime.settings.settings import SettingsError
from tests.support.security.tls import STORES
from tests.support.security.tls_meeting import Issued, client, listener, meet

JKS, OTHER, KEY = "störe-secret", "store-secret", "key-secret"
TRUST = {"ssl.truststore.location": str(STORES / "trust.jks")}
REQUIRED = {"ssl.client.auth": "required"}


def keystore(name, password, key_password=""):
    location = {"ssl.keystore.location": str(STORES / name)}
    return location | {"ssl.keystore.password": password, "ssl.key.password": key_password}


@pytest.mark.parametrize(
    "store",
    [
        ("node.jks", JKS, KEY),
        ("node.jceks", OTHER, KEY),
        ("node.p12", OTHER),
        ("node.p12", OTHER, OTHER),
        ("java-8.p12", OTHER),
        ("des.pem", "", KEY),
        ("two-passwords.p12", OTHER, KEY),
    ],
)
async def test_a_keystore_serves_both_sides(store):
    settings = keystore(*store) | TRUST
    met = await meet(listener(settings | REQUIRED), context_of_properties(settings))
    assert (met.server, met.user) == ("node", "CN=node")


@pytest.mark.parametrize(
    ("name", "password"),
    [
        ("trust.jks", JKS),
        ("trust.jks", None),
        ("node.jks", None),
        ("trust.p12", OTHER),
        ("open-trust.p12", None),
        ("two-passwords.p12", OTHER),
    ],
)
async def test_a_truststore_opens(name, password):
    trusting = client(ssl_cafile=str(STORES / name), ssl_ca_password=password)
    assert await meet(listener(keystore("node.jks", JKS, KEY)), trusting)


async def test_an_empty_truststore_trusts_nobody():
    empty = {"ssl.truststore.location": STORES / "empty.jks"}
    settings = keystore("node.jks", JKS, KEY) | TRUST
    assert not await meet(listener(settings | empty | REQUIRED), context_of_properties(settings))


@pytest.mark.parametrize("store", [("several.jks", JKS, KEY), ("several.p12", OTHER)])
async def test_each_side_takes_the_entries_that_suit_it(store):
    settings = keystore(*store) | TRUST
    node = listener(settings | REQUIRED)
    for kind, name in (("ECDSA", "server"), ("RSA", "server-rsa")):
        only = {"ssl.cipher.suites": f"TLS_ECDHE_{kind}_WITH_AES_128_GCM_SHA256"}
        met = await meet(node, context_of_properties(settings | only))
        assert (met.server, met.user) == (name, "CN=client")


@pytest.mark.parametrize(
    ("store", "reason"),
    [
        (("node.jks", "wrong", KEY), "ssl.keystore.location: .* cannot be opened with its password"),
        (("node.jks", JKS, "wrong"), "ssl.key.password: .* 'node', that cannot be decrypted"),
        (("node.jks", JKS), "ssl.key.password: .* cannot be decrypted"),
        (("node.jks", ""), "needs its password"),
        (("node.jceks", OTHER, "wrong"), "ssl.key.password: .* cannot be decrypted"),
        (("node.p12", OTHER, "wrong"), "ssl.key.password: .* cannot be decrypted"),
        (("node.p12", "wrong", OTHER), "cannot be opened with its password"),
        (("des.pem", "", "wrong"), "ssl.key.password: .* cannot be decrypted"),
        (("des.pem", ""), "ssl.key.password: is not set"),
        (("trust.jks", JKS), "not its private key"),
        (("dsa.jks", JKS, KEY), "needs an RSA or EC key"),
    ],
)
def test_a_keystore_that_cannot_serve_stops_the_start(store, reason):
    with pytest.raises(SettingsError, match=reason) as refused:
        listener(keystore(*store))
    assert not re.search("wrong|-secret", str(refused.value))


def test_a_damaged_store_is_refused_with_a_reason(tmp_path):
    content, file = (STORES / "node.jks").read_bytes(), tmp_path / "damaged.jks"
    for place in range(0, len(content), 23):
        for damaged in (content[:place], content[:place] + bytes([content[place] ^ 0xFF]) + content[place + 1 :]):
            file.write_bytes(damaged)
            with pytest.raises(TlsMistake):
                read_identity(
                    {"ssl_certfile": str(file), "ssl_keystore_password": JKS, "ssl_key_password": KEY}, SERVER, (), 0
                )
            with suppress(TlsMistake):  # without the password, nothing checks the content
                read_authorities({"ssl_cafile": str(file)})


FORMS = {
    "lines that end in backslashes": lambda text: text.replace("\n", " "),
    "the same without spaces": lambda text: text.replace("\n", ""),
    "indented": lambda text: text.replace("\n", "\n    "),
    "Windows": lambda text: text.replace("\n", "\r\n"),
    "blank lines": lambda text: text.replace("\n", "\n\n"),
    "escapes from a variable": lambda text: text.replace("\n", "\\n"),
    "one long line of Base64": lambda text: re.sub(r"(?<!-)\n(?!-)", "", text),
    "no padding": lambda text: text.replace("=", ""),
    "fewer dashes": lambda text: text.replace("-----", "--"),
    "text around it": lambda text: f"Bag Attributes\n  friendlyName: a\nsubject=/CN=a\n{text}the end",
    "headers": lambda text: re.sub(r"(BEGIN .*\n)", r"\1Comment: made by hand\n\n", text),
    "other labels": lambda text: text.replace(" CERT", " X509 CERT").replace("ENCRYPTED PRIVATE", "RSA PRIVATE"),
}


@pytest.mark.parametrize("form", FORMS)
async def test_pem_text_in_each_form(form):
    root = Issued("root", ca=True)
    own, write = Issued("own", Issued("issuing", root, ca=True)), FORMS[form]
    settings = {
        "ssl.keystore.key": write(own.key_text(b"secret")),
        "ssl.key.password": "secret",
        "ssl.keystore.certificate.chain": write(own.chain),
        "ssl.truststore.certificates": write(Issued("other", ca=True).certificate + root.certificate),
    }
    assert (await meet(listener(settings | REQUIRED), context_of_properties(settings))).user == "CN=own"


@pytest.mark.parametrize("form", ["lines that end in backslashes", "Windows"])
@pytest.mark.parametrize("password", [None, b"secret"])
async def test_a_key_in_the_older_format_of_openssl(form, password):
    own = Issued("own")
    key = FORMS[form](own.key_text(password, PrivateFormat.TraditionalOpenSSL))
    node = listener(
        {"ssl.keystore.key": key, "ssl.keystore.certificate.chain": own.chain, "ssl.key.password": "secret"}
    )
    assert await meet(node, client(ssl_cafile=own.certificate))


def test_a_key_that_is_not_pem_is_never_shown():
    own = Issued("own")
    body = "".join(own.key_text().splitlines(keepends=True)[1:])
    with pytest.raises(SettingsError, match="is not PEM text") as by_node:
        listener({"ssl.keystore.key": body, "ssl.keystore.certificate.chain": own.chain})
    with pytest.raises(ConfigurationError) as by_client:
        client(ssl_certfile=own.chain, ssl_keyfile=body)
    assert body[:60] not in f"{by_node.value}{by_client.value}"


async def test_each_certificate_of_a_truststore_is_trusted_and_no_other():
    root = Issued("root", ca=True)
    issuing, sibling = Issued("issuing", root, ca=True), Issued("sibling", root, ca=True)
    own, pinned = Issued("node", issuing), Issued("pinned", sibling)
    trusted = issuing.certificate + pinned.certificate
    stores = {"ssl.keystore.key": own.key_text(), "ssl.keystore.certificate.chain": own.chain}
    node = listener(stores | {"ssl.truststore.certificates": trusted} | REQUIRED)
    for each, is_trusted in ((Issued("a", issuing), True), (pinned, True), (Issued("b", sibling), False)):
        met = await meet(node, client(ssl_cafile=trusted, ssl_certfile=each.keystore + root.certificate))
        assert bool(met) == is_trusted
