"""A node follows what a JWKS says about each key, and notices when that changes."""

import json
from functools import cache

import jwt
import pytest
import trio
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from barnabas.server.authentication.jwks import TokenKeys
from barnabas.server.authentication.oauthbearer import BadToken, KeysAreOld
from tests.support.security.token_issuer import bound


@cache
def private(name):
    if name.startswith("rsa"):
        return rsa.generate_private_key(65537, 1024 if name == "rsa-weak" else 2048)
    return ed25519.Ed25519PrivateKey.generate() if name == "ed" else ec.generate_private_key(ec.SECP256R1())


def algorithm_of(name):
    return "RS256" if name.startswith("rsa") else "EdDSA" if name == "ed" else "ES256"


def jwk(name, **more):
    found = jwt.get_algorithm_by_name(algorithm_of(name)).to_jwk(private(name).public_key(), as_dict=True)
    found.pop("key_ops", None)
    return {part: value for part, value in (found | {"kid": "k"} | more).items() if value is not None}


def token(name, kid="k", algorithm=None):
    algorithm = algorithm or algorithm_of(name)
    return jwt.encode({"sub": name}, bound(private(name), algorithm), algorithm, {"kid": kid} if kid else None)


class Provider:
    def __init__(self, *published, refresh=10):
        self.published, self.asked, self.delay = list(published), 0, 0
        self.keys = TokenKeys(self._load, "there", refresh=refresh, first_pause=1, longest_pause=8)

    async def _load(self):
        self.asked += 1
        await trio.sleep(self.delay)
        if self.published is None:
            raise OSError("down")
        return json.dumps({"keys": self.published}).encode()

    async def accepts(self, token):
        while True:
            try:
                return bool(self.keys.claims(token))
            except KeysAreOld as old:
                await old.refresh()
            except BadToken:
                return False


@pytest.mark.parametrize(
    ("says", "accepted"),
    [
        ({}, True),
        ({"use": "sig", "key_ops": ["sign", "verify"], "alg": "RS256"}, True),
        ({"d": "AQAB"}, True),
        ({"use": "enc"}, False),
        ({"key_ops": ["encrypt", "wrapKey"]}, False),
        ({"key_ops": []}, False),
        ({"key_ops": "verify"}, False),
        ({"alg": "PS256"}, False),
        ({"alg": "RSA-OAEP"}, False),
        ({"kid": "other"}, False),
        ({"kid": None}, False),
    ],
)
async def test_what_the_set_says_about_a_key(autojump_clock, says, accepted):
    assert await Provider(jwk("rsa", **says)).accepts(token("rsa")) == accepted


@pytest.mark.parametrize("name", ["rsa", "ec", "ed"])
@pytest.mark.parametrize("kid", ["k", None])
async def test_other_keys_do_not_hide_a_good_one(autojump_clock, name, kid):
    others = [
        7,
        {},
        {"kty": ["RSA"]},
        {"kty": "AKP", "kid": "k"},
        {"kty": "oct", "k": "AQAB", "kid": "k"},
        {"kty": "RSA", "kid": "k", "n": 5, "e": "AQAB"},
        {"kty": "RSA", "kid": "k", "n": "AQAB", "e": ""},
        {"kty": "EC", "kid": "k", "crv": "P-256", "x": "AA", "y": "AA"},
        jwk("ed", crv="X25519"),
        jwk(name, use="enc"),
        jwk("rsa-2"),
        jwk("ec-2"),
    ]
    assert await Provider(*others, jwk(name)).accepts(token(name, kid))


@pytest.mark.filterwarnings("ignore:.*key.*")
async def test_weak_and_symmetric_keys_sign_nothing(autojump_clock):
    provider = Provider(jwk("rsa-weak"), {"kty": "oct", "k": "YWFh" * 11, "kid": "k"})
    assert not await provider.accepts(token("rsa-weak"))
    assert not await provider.accepts(jwt.encode({"sub": "a"}, bound("a" * 33, "HS256"), "HS256", {"kid": "k"}))


@pytest.mark.parametrize("refresh", [0, 2, 10])
@pytest.mark.parametrize("change", [None, {"use": "enc"}, {"kid": "other"}])
async def test_a_withdrawn_key_stops_working(autojump_clock, refresh, change):
    provider = Provider(jwk("ec"), refresh=refresh)
    assert await provider.accepts(token("ec"))
    provider.published = [jwk("ec", **change)] if change else []
    await trio.sleep(refresh + 0.2)
    assert not await provider.accepts(token("ec"))


@pytest.mark.parametrize("kid", ["k", "new"])
async def test_a_new_key_works_at_once(autojump_clock, kid):
    provider = Provider(jwk("ec"), refresh=3600)
    assert await provider.accepts(token("ec"))
    provider.published = [jwk("ec-2", kid=kid)]
    await trio.sleep(1)
    assert await provider.accepts(token("ec-2", kid))
    assert not await provider.accepts(token("ec"))


async def test_strangers_cannot_make_a_node_ask_often(autojump_clock):
    provider = Provider(jwk("ec"))
    for _ in range(80):
        assert not await provider.accepts(token("ec-2"))
        await trio.sleep(0.5)
    assert provider.asked == len([0, 1, 9, 17, 25, 33])


async def test_a_hanging_provider_holds_up_one_login_only(autojump_clock):
    provider, waits = Provider(jwk("ec")), []
    assert await provider.accepts(token("ec"))
    provider.published, provider.delay = None, 10

    async def log_in(after):
        await trio.sleep(after)
        start = trio.current_time()
        assert await provider.accepts(token("ec"))
        waits.append(trio.current_time() - start)

    async with trio.open_nursery() as nursery:
        for after in (10, 10.5, 15):
            nursery.start_soon(log_in, after)
    assert waits == [0.5, 0, 10]
