"""Talks to an OpenID provider through Authlib: the authorization code flow, refresh, revocation and logout."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from math import inf
from typing import Any, Final

import httpx2
import trio
from authlib.integrations.base_client.errors import InvalidIDTokenError, OAuthError
from authlib.integrations.httpx_client import AsyncOAuth2Client
from authlib.integrations.starlette_client import StarletteIntegration, StarletteOAuth2App

from barnabas.console.oidc.grant import Grant, GrantRefused, ProviderError, RequestInvalid, Tokens
from barnabas.console.oidc.settings import OidcSettings, is_protected
from barnabas.runtime.logging import get_logger
from barnabas.service.access.credentials import Credentials
from barnabas.service.web.sessions import Sessions, new_token

log = get_logger(__name__)

_RESPONSE_TIMEOUT: Final = 30.0
_ATTEMPT_SECONDS: Final = 600.0
_MAX_ATTEMPTS: Final = 10_000
_ENDPOINTS: Final = ("authorization_endpoint", "token_endpoint", "jwks_uri")
_OPTIONAL_ENDPOINTS: Final = ("revocation_endpoint", "end_session_endpoint")
_REFUSALS: Final = ("invalid_grant", "invalid_client", "unauthorized_client", "access_denied", "interaction_required")


@dataclass(frozen=True, slots=True, repr=False)
class Attempt:
    """A browser that has gone to the provider. `then` is the page that it wants."""

    redirect_uri: str
    then: str
    nonce: str = field(default_factory=new_token)
    verifier: str = field(default_factory=new_token)


class Provider:
    """Its async methods raise ProviderError. It asks nothing before the first login."""

    def __init__(self, settings: OidcSettings) -> None:
        self._settings: Final = settings
        self._http: Final[dict[str, Any]] = {"verify": settings.tls, "trust_env": False, "timeout": None}
        self._attempts: Final = Sessions[Attempt](idle=inf, lifetime=_ATTEMPT_SECONDS, most=_MAX_ATTEMPTS)
        self._openid: Final = StarletteOAuth2App(
            StarletteIntegration("console"),
            client_id=settings.client_id,
            issuer=settings.issuer,
            server_metadata_url=f"{settings.issuer.rstrip('/')}/.well-known/openid-configuration",
            client_kwargs=self._http,
        )

    async def begin(self, browser: str, redirect_uri: str, then: str) -> str:
        """The address of the provider's login. `browser` is a secret of the browser that may complete it."""
        attempt = Attempt(redirect_uri, then)
        extra: dict[str, Any] = {**self._settings.parameters, "scope": self._settings.scope, "nonce": attempt.nonce}
        with _asking():
            metadata = await self._metadata()
            async with self._client(metadata) as client:
                url, state = client.create_authorization_url(
                    metadata["authorization_endpoint"],
                    new_token(),
                    attempt.verifier,
                    redirect_uri=redirect_uri,
                    **extra,
                )
        self._attempts.keep(f"{browser} {state}", attempt, trio.current_time())
        return url

    def take_attempt(self, browser: str, state: str) -> Attempt | None:
        """Each is given out once, and only to the browser that began it."""
        attempt = self._attempts.find(f"{browser} {state}", trio.current_time())
        self._attempts.end(f"{browser} {state}")
        return attempt

    async def redeem(self, attempt: Attempt, code: str) -> Grant:
        with _asking():
            response = await self._token(
                "authorization_code", code=code, code_verifier=attempt.verifier, redirect_uri=attempt.redirect_uri
            )
            claims = await self._openid.parse_id_token(response, attempt.nonce)
            if claims is None:
                raise GrantRefused("there is no ID token")
            tokens = Tokens(
                *self._for_brokers(response), response.get("refresh_token") or None, response["id_token"], claims
            )
        return Grant(tokens, self._refresh, self._settings.refresh_seconds)

    async def _refresh(self, old: Tokens) -> Tokens:
        """Entra ID can need the scope. Others refuse it, or refuse a scope of which they granted only a part."""
        if old.sends_scope:
            try:
                return await self._renewed(old, scope=self._settings.scope)
            except RequestInvalid as error:
                log.info("renewing a token without its scope", user=old.access.name, reason=str(error))
        return replace(await self._renewed(old), sends_scope=False)

    async def _renewed(self, old: Tokens, **fields: str) -> Tokens:
        with _asking():
            response = await self._token("refresh_token", refresh_token=old.refresh_token, **fields)
            await self._openid.parse_refreshed_id_token(response, old.claims)
            new = replace(old, refresh_token=response.get("refresh_token") or old.refresh_token)
            if self._settings.token == "id" and "id_token" not in response:
                log.warning("a token was not renewed", user=old.access.name, reason="there is no new ID token")
                return new
            access, expires = self._for_brokers(response)
            return replace(new, access=access, expires=expires, id_token=response.get("id_token", old.id_token))

    def _for_brokers(self, response: Mapping[str, Any]) -> tuple[Credentials, float]:
        """The token, and when it expires. `expires_in` speaks only of the access token."""
        if self._settings.token == "id":
            return _bearer(f"Bearer {response['id_token']}", inf)
        header = f"{response.get('token_type')} {response.get('access_token') or ''}"
        return _bearer(header, float(response.get("expires_in") or inf))

    async def revoke(self, tokens: Tokens) -> None:
        """Make the refresh token worthless, if the provider offers that."""
        with _asking():
            metadata = await self._metadata()
            if tokens.refresh_token and (url := metadata.get("revocation_endpoint")):
                async with self._client(metadata) as client:
                    (await client.revoke_token(url, tokens.refresh_token, "refresh_token")).raise_for_status()

    async def logout_url(self, tokens: Tokens, back: str) -> str | None:
        """Where a browser ends its session at the provider. It needs no request."""
        if not self._openid.server_metadata.get("end_session_endpoint"):
            return None
        hint = None if self._settings.token == "id" else tokens.id_token  # a URL is no place for Kafka's credentials
        found = await self._openid.create_logout_url(back, hint, client_id=self._settings.client_id)
        return str(found["url"])

    async def _token(self, grant_type: str, **fields: Any) -> Mapping[str, Any]:
        metadata = await self._metadata()
        if "resource" in self._settings.parameters:
            fields["resource"] = self._settings.parameters["resource"]
        async with self._client(metadata) as client:
            return await client.fetch_token(metadata["token_endpoint"], grant_type=grant_type, **fields)

    async def _metadata(self) -> Mapping[str, Any]:
        metadata = await self._openid.load_server_metadata()
        for name in (*_ENDPOINTS, *filter(metadata.get, _OPTIONAL_ENDPOINTS)):
            if not is_protected(str(metadata.get(name))):
                metadata.clear()  # or Authlib would keep it after the provider is mended
                raise ProviderError(f"its {name} is not an address with https://")
        return metadata

    def _client(self, metadata: Mapping[str, Any]) -> AsyncOAuth2Client:
        """A client remembers its last token, so people must not share one. It uses PKCE only if told to."""
        offered = metadata.get("token_endpoint_auth_methods_supported") or ["client_secret_basic"]
        method = "client_secret_basic" if "client_secret_basic" in offered else "client_secret_post"
        secret = self._settings.client_secret or None
        return AsyncOAuth2Client(
            self._settings.client_id,
            secret,
            token_endpoint_auth_method=method if secret else "none",
            revocation_endpoint_auth_method=method if secret else "none",
            code_challenge_method="S256",
            **self._http,
        )


def _bearer(header: str, seconds: float) -> tuple[Credentials, float]:
    access = Credentials.of_header(header)
    if access is None or not access.is_token:
        raise ProviderError("there is no bearer token")
    return access, trio.current_time() + min(seconds, access.expires - time.time())


@contextmanager
def _asking() -> Iterator[None]:
    try:
        with trio.fail_after(_RESPONSE_TIMEOUT):
            yield
    except InvalidIDTokenError as error:
        raise GrantRefused(f"the ID token is not valid: {error}") from None
    except OAuthError as error:
        if error.error in ("invalid_scope", "invalid_request"):
            raise RequestInvalid(str(error)) from None
        raise (GrantRefused if error.error in _REFUSALS else ProviderError)(str(error)) from None
    except trio.TooSlowError:
        raise ProviderError(f"no answer within {_RESPONSE_TIMEOUT:.0f} s") from None
    except (httpx2.HTTPError, OSError, ValueError) as error:
        raise ProviderError(f"{type(error).__name__}: {error}") from None
