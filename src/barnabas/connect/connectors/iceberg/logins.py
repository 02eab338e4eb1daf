"""How the sink authenticates to AWS's catalogs and to Google Cloud Storage.

pyiceberg would make a session of boto3, which reads the worker's files and variables even if it is given keys.
"""

from __future__ import annotations

import hashlib
import json
import threading
import time
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

import jwt
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import BotoCoreError, ClientError
from botocore.session import Session as AwsSession
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from jwt.algorithms import RSAAlgorithm
from requests import PreparedRequest, Session

from barnabas.connect.api import ConnectError, RetriableError

REQUEST_SECONDS: Final = 60.0
_GOOGLES_TOKENS: Final = "https://oauth2.googleapis.com/token"
_GOOGLES_SCOPE: Final = "https://www.googleapis.com/auth/devstorage.read_write"
_TOKEN_SECONDS: Final = 3600


class AwsSigner:
    """Signs requests with SigV4."""

    def __init__(self, keys: tuple[str, str, str] | None, service: str, region: str) -> None:
        """Without keys, it uses the worker's own identity."""
        self._credentials: Any = keys and Credentials(keys[0], keys[1], keys[2] or None)
        self._scope: Final = service, region

    def sign(self, request: PreparedRequest) -> None:
        url, body = urlsplit(request.url or ""), request.body or b""
        content = body.encode() if isinstance(body, str) else body
        assert isinstance(content, bytes), "pyiceberg sends no streams"
        signed = AWSRequest(
            request.method,
            url._replace(query="").geturl(),
            {"x-amz-content-sha256": hashlib.sha256(content).hexdigest()},
            content,
            parse_qsl(url.query, keep_blank_values=True),
        )
        SigV4Auth(self._keys(), *self._scope).add_auth(signed)
        request.headers.update(dict(signed.headers))

    def _keys(self) -> Any:
        try:
            self._credentials = self._credentials or AwsSession().get_credentials()
            if self._credentials is None:
                raise ConnectError("the worker has no AWS identity: set iceberg.catalog.rest.access-key-id")
            return self._credentials.get_frozen_credentials()
        except (BotoCoreError, ClientError) as error:
            raise ConnectError(f"the worker's AWS identity cannot be used: {error}") from None


class GoogleAccount:
    """Exchanges a service account's key for the tokens that Arrow takes."""

    def __init__(self, key: str) -> None:
        """Raises ValueError."""
        try:
            parts = json.loads(key)
            private_key = load_pem_private_key(parts["private_key"].encode(), None)
            self._email: Final = str(parts["client_email"])
        except (ValueError, KeyError, TypeError, AttributeError):
            raise ValueError("give the JSON of a service account's key") from None
        if not isinstance(private_key, RSAPrivateKey):
            raise ValueError("a service account has an RSA key")
        self._key: Final = jwt.PyJWK(RSAAlgorithm.to_jwk(private_key, as_dict=True), "RS256")
        self._address: Final = str(parts.get("token_uri", _GOOGLES_TOKENS))
        self._lock: Final = threading.Lock()
        self._token, self._renew_at = "", 0.0

    def token(self) -> str:
        with self._lock:
            if (now := time.time()) >= self._renew_at:
                self._token, seconds = self._ask(int(now))
                self._renew_at = now + seconds / 2
            return self._token

    def _ask(self, now: int) -> tuple[str, float]:
        claims = {
            "iss": self._email,
            "scope": _GOOGLES_SCOPE,
            "aud": self._address,
            "iat": now,
            "exp": now + _TOKEN_SECONDS,
        }
        form = {
            "grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer",
            "assertion": jwt.encode(claims, self._key, "RS256"),
        }
        with Session() as session:
            session.trust_env = False  # or it would send the logins in the worker's .netrc
            response = session.post(self._address, form, timeout=REQUEST_SECONDS, allow_redirects=False)
        if response.status_code == 429 or response.status_code >= 500:
            raise RetriableError(f"Google gives no token for now: HTTP status {response.status_code}")
        try:
            return str(response.json()["access_token"]), float(response.json()["expires_in"])
        except (ValueError, KeyError, TypeError):
            raise ConnectError(f"Google refuses the key of {self._email}: HTTP status {response.status_code}") from None
