"""An issuer of tokens for OAUTHBEARER on this machine: it signs them, and serves its keys and its tokens by HTTP."""

from __future__ import annotations

import base64
import json
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa

AUDIENCE = "kafka"
ISSUER = "https://issuer.test"


def bound(key: Any, algorithm: str) -> jwt.PyJWK:
    """PyJWT takes a key only together with its algorithm."""
    return jwt.PyJWK(jwt.get_algorithm_by_name(algorithm).to_jwk(key, as_dict=True), algorithm)


class Issuer:
    """Signs with one key at a time. `rotate` makes a new one, and the old one does not count any more."""

    def __init__(self) -> None:
        self.address = ""
        self.asked: list[str] = []
        """The path of each request."""
        self.grants: list[dict[str, list[str]]] = []
        self.secrets = {"billing": "s3cret"}
        self.seconds = 600.0
        """How long the tokens for clients with a secret are valid."""
        self.rotate()

    def rotate(self) -> None:
        self._key = rsa.generate_private_key(65537, 2048)
        self._signing_key = bound(self._key, "RS256")
        self._id = str(time.monotonic_ns())

    def token(self, name: str = "alice", *, seconds: float = 600, **claims: Any) -> str:
        """A token for this user. A claim that is None is left out."""
        now = int(time.time())
        found = {"sub": name, "iat": now, "exp": now + seconds, "iss": ISSUER, "aud": AUDIENCE, "scope": "a b"} | claims
        payload = {claim: value for claim, value in found.items() if value is not None}
        return jwt.encode(payload, self._signing_key, algorithm="RS256", headers={"kid": self._id})

    def keys(self) -> bytes:
        """The public keys (JWKS), one of another kind among them."""
        own = {
            **jwt.algorithms.RSAAlgorithm.to_jwk(self._key.public_key(), as_dict=True),
            "kid": self._id,
            "use": "sig",
        }
        other = jwt.algorithms.ECAlgorithm.to_jwk(ec.generate_private_key(ec.SECP256R1()).public_key(), as_dict=True)
        return json.dumps({"keys": [{**other, "kid": "other"}, own]}).encode()

    def grant(self, authorization: str, body: bytes) -> bytes | None:
        """An answer to a client that shows its id and secret. None if they are wrong."""
        client, _, secret = base64.b64decode(authorization.removeprefix("Basic ")).decode().partition(":")
        self.grants.append(parse_qs(body.decode()))
        if self.secrets.get(client) != secret:
            return None
        return json.dumps(
            {"access_token": self.token(client, seconds=self.seconds), "expires_in": 600, "token_type": "bearer"}
        ).encode()


@contextmanager
def running_issuer() -> Iterator[Issuer]:
    """`address/keys` has the keys, and `address/token` gives tokens to clients with an id and a secret."""
    issuer = Issuer()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self._answer(issuer.keys() if self.path == "/keys" else None)

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self._answer(issuer.grant(self.headers["Authorization"], body))

        def _answer(self, content: bytes | None) -> None:
            issuer.asked.append(self.path)
            self.send_response(401 if content is None else 200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(content or b"")))
            self.end_headers()
            self.wfile.write(content or b"")

        def log_message(self, *_: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        issuer.address = f"http://127.0.0.1:{server.server_port}"
        thread = threading.Thread(target=server.serve_forever, daemon=True)
        thread.start()
        try:
            yield issuer
        finally:
            server.shutdown()
            thread.join()
