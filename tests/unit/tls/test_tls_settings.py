"""Each `ssl.` setting of Kafka takes effect or is refused: on nodes, with a listener's prefix, and in commands."""

from __future__ import annotations

import ssl
from pathlib import Path

import pytest

from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.security import security_settings
from barnabas.client.security import security_of
from barnabas.client.tls import ciphers
from barnabas.registry.settings import node_settings as of_registry
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.settings import SettingsError
from barnabas.runtime.tls import encrypted
from tests.support.security.tls import STORES
from tests.support.security.tls_meeting import client, listener, meet, node_settings

BASE = {
    "ssl.keystore.location": str(STORES / "node.jks"),
    "ssl.keystore.password": "störe-secret",
    "ssl.key.password": "key-secret",
    "ssl.truststore.location": str(STORES / "trust.jks"),
}
PREFIX = "listener.name.client."
OF_KAFKA = sorted(name for name in node_definitions() if name.startswith("ssl."))
OF_NODES = ("ssl.allow.dn.changes", "ssl.allow.san.changes", "ssl.client.auth", "ssl.principal.mapping.rules")
AES_128, AES_256, CHACHA = "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"
OF_TLS_12 = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"


def command(values):
    return security_of(security_settings(Path("file"), {"security.protocol": "SSL", **BASE, **values})).tls


def link(values):
    return encrypted(None, node_settings(BASE | values), "CLIENT").context.current()


def plain_client(**settings):
    return client(ssl_cafile=BASE["ssl.truststore.location"], **settings)


@pytest.mark.parametrize("name", OF_KAFKA)
async def test_no_setting_is_ignored(name):
    """Whatever a setting means, this value cannot be followed."""
    wrong = "com.example.Unknown"
    named = name.replace("store.password", "store.location")  # the store says that its password is wrong
    for prefix in ("", PREFIX):
        for make in (lambda values: listener(BASE | values), link):
            with pytest.raises(SettingsError, match=named):
                make({prefix + name: wrong})
    with pytest.raises(ConfigurationError):
        command({name: wrong})


def test_each_setting_counts_as_read():
    values = {
        PREFIX + name: BASE.get(name, "") for name in OF_KAFKA if name not in (*OF_NODES, "ssl.engine.factory.class")
    }
    settings = node_settings(values)
    encrypted(None, settings, "CLIENT")
    assert not [given.name for given in settings.unread() if "ssl." in given.name]


async def test_the_lines_of_an_old_guide_work():
    guide = {
        "ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1",
        "ssl.protocol": "TLS",
        "ssl.keystore.type": "JKS",
        "ssl.truststore.type": "pkcs12",
        "ssl.secure.random.implementation": "SHA1PRNG",
        "ssl.keymanager.algorithm": "SunX509",
        "ssl.trustmanager.algorithm": "PKIX",
        "ssl.endpoint.identification.algorithm": "HTTPS",
        "ssl.cipher.suites": f"SSL_RSA_WITH_3DES_EDE_CBC_SHA, TLS_ECDH_RSA_WITH_AES_128_CBC_SHA, {OF_TLS_12}",
    }
    node = listener(BASE | guide)
    assert node._context.skipped[:3] == ["TLSv1.1", "TLSv1", "SSL_RSA_WITH_3DES_EDE_CBC_SHA"]
    assert (await meet(node, command(guide))).version == "TLSv1.2"


@pytest.mark.parametrize(
    ("values", "version", "cipher"),
    [
        ({"ssl.enabled.protocols": "TLSv1.2"}, "TLSv1.2", "ECDHE-RSA-AES256-GCM-SHA384"),
        ({"ssl.cipher.suites": OF_TLS_12}, "TLSv1.2", "ECDHE-RSA-AES128-GCM-SHA256"),
        ({"ssl.cipher.suites": f"{OF_TLS_12},{AES_128}"}, "TLSv1.3", AES_128),
        ({"ssl.cipher.suites": CHACHA}, "TLSv1.3", CHACHA),
    ],
)
async def test_either_side_limits_what_is_agreed(values, version, cipher):
    prefixed = {PREFIX + name: value for name, value in values.items()}
    for node, context in (
        (listener(BASE | values), plain_client()),
        (listener(BASE | prefixed), plain_client()),
        (listener(BASE), link(values)),
        (listener(BASE), command(values)),
    ):
        met = await meet(node, context)
        assert (met.version, met.cipher) == (version, cipher)


async def test_a_client_without_a_listed_suite_is_refused():
    node = listener(BASE | {"ssl.cipher.suites": AES_128})
    assert not await meet(node, plain_client(ssl_cipher_suites=[AES_256, CHACHA]))
    assert not await meet(node, plain_client(ssl_enabled_protocols=["TLSv1.2"]))


def test_a_python_that_cannot_limit_tls_13_says_so(monkeypatch):
    monkeypatch.setattr(ciphers, "_set_tls_13_suites", lambda *_: None)
    with pytest.raises(SettingsError, match=f"cannot turn off {CHACHA}"):
        listener(BASE | {"ssl.cipher.suites": f"{AES_128},{AES_256}"})


async def test_ssl_protocol_limits_the_side_that_connects():
    values = {"ssl.protocol": "TLSv1.2"}
    node = listener(BASE | values)
    versions = [(await meet(node, each)).version for each in (link(values), command(values), plain_client())]
    assert versions == ["TLSv1.2", "TLSv1.2", "TLSv1.3"]


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"ssl.enabled.protocols": "TLSv1.1,TLSv1"}, "no longer safe"),
        ({"ssl.cipher.suites": "TLS_RSA_WITH_NULL_SHA256"}, "has no suite that can be used"),
        ({"ssl.cipher.suites": AES_128, "ssl.enabled.protocols": "TLSv1.2"}, "no suite that can be used with TLSv1.2"),
        ({"ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"}, "no client could connect"),
        ({"ssl.cipher.suites": "ECDHE-RSA-AES128-GCM-SHA256"}, f"Java calls it {OF_TLS_12}"),
        ({f"{PREFIX}ssl.client.auht": "required"}, "did you mean ssl.client.auth?"),
        ({"ssl.truststore.location": "", "ssl.truststore.password": "a"}, "ssl.truststore.location is not"),
        ({"ssl.truststore.certificates": (STORES / "ca.crt").read_text()}, "cannot be used together"),
    ],
)
def test_settings_that_cannot_work_stop_the_start(values, reason):
    with pytest.raises(SettingsError, match=reason):
        listener(BASE | values)


async def test_a_listeners_own_pem_text_replaces_the_file_of_all():
    own = {f"{PREFIX}ssl.truststore.certificates": (STORES / "ca.crt").read_text(), "ssl.client.auth": "required"}
    assert await meet(listener(BASE | own | {"ssl.truststore.location": STORES / "empty.jks"}), command({}))


@pytest.mark.parametrize(
    ("protocol", "prefix", "is_required"),
    [("SSL", "", True), ("SSL", PREFIX, True), ("SASL_SSL", "", False), ("SASL_SSL", PREFIX, True)],
)
async def test_client_auth_without_a_prefix_spares_sasl(protocol, prefix, is_required):
    node = listener(BASE | {f"{prefix}ssl.client.auth": "required"}, protocol)
    assert bool(await meet(node, plain_client())) != is_required
    assert await meet(node, command({}))


@pytest.mark.parametrize(("protocol", "user"), [("SSL", None), ("SASL_SSL", "ANONYMOUS")])
async def test_mapping_rules_do_not_concern_a_client_that_logs_in_with_sasl(protocol, user):
    values = {f"{PREFIX}ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^OU=(.*)$/$1/"}
    met = await meet(listener(BASE | values, protocol), command({}))
    assert (met and met.user) == user


async def test_every_python_trusts_the_same():
    for context in (command({}), link({})):
        assert not context.verify_flags & ssl.VERIFY_X509_STRICT


def test_a_login_module_has_its_own_truststore_for_the_token_endpoint():
    module = f'a.OAuthBearerLoginModule required clientId="a" ssl.truststore.location="{STORES}/trust.jks";'
    found = security_settings(Path("file"), {"sasl.jaas.config": module})
    assert len(found["sasl_oauthbearer_ssl_context"].get_ca_certs()) == 1


@pytest.mark.parametrize(
    ("given", "meant"),
    [
        ({"ssl.client.auth": "true"}, "required"),
        ({"ssl.client.auth": "false"}, "none"),
        ({"ssl.client.auth": "requested"}, "requested"),
        ({"ssl.client.authentication": "REQUIRED", "ssl.client.auth": "false"}, "required"),
    ],
)
def test_the_registry_takes_confluents_words_for_client_certificates(given, meant):
    assert of_registry(given) == {"http.listener": "none", "ssl.client.auth": meant}
