"""A person's password or token, and how it travels to the brokers and to other services. No I/O."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from hashlib import sha256
from math import inf, isnan
from typing import Any, Final
from urllib.parse import quote, unquote

from barnabas.client.errors import ConfigurationError

_LONGEST: Final = 16 * 1024
_ON_BEHALF_OF: Final = " on behalf of "
_TOKEN: Final = re.compile(r"[A-Za-z0-9._~+/-]+=*")


@dataclass(frozen=True, slots=True)
class Credentials:
    """Nobody need have checked them yet."""

    name: str
    secret: str = field(repr=False)
    is_token: bool = False

    @classmethod
    def of_token(cls, token: str) -> Credentials:
        """The name is the token's subject. It serves only for logs and pages: the brokers decide whose token it is."""
        name = _claim(token, "sub")
        return cls(
            name if name and isinstance(name, str) else f"token {sha256(token.encode()).hexdigest()[:16]}",
            token,
            is_token=True,
        )

    @classmethod
    def of_header(cls, header: str) -> Credentials | None:
        """None if the Authorization header is empty or malformed, or its login is not UTF-8."""
        scheme, _, given = header.partition(" ")
        scheme, given = scheme.lower(), given.strip()
        if len(given) > _LONGEST or not _TOKEN.fullmatch(given):
            return None
        if scheme == "bearer":
            return cls.of_token(given)
        try:
            text = base64.b64decode(given, validate=True).decode()
        except ValueError:
            return None
        name, _, password = text.partition(":")
        return cls(name, password) if scheme == "basic" and name and password else None

    @property
    def acts_for(self) -> str | None:
        """The other user of a login from `on_behalf_of`."""
        return None if self.is_token else unquote(self.name.partition(_ON_BEHALF_OF)[2]) or None

    @property
    def own(self) -> Credentials:
        """Without that other user."""
        return self if self.acts_for is None else replace(self, name=self.name.partition(_ON_BEHALF_OF)[0])

    def readable_name(self, claims: Mapping[str, Any]) -> str | None:
        """From an ID token's `claims`, or from this token. People may choose it themselves, so it proves nothing."""
        kinds = ("preferred_username", "name", "email") if self.is_token else ()
        names = (claims.get(kind) or _claim(self.secret, kind) for kind in kinds)
        return next((name[:60] for name in names if isinstance(name, str) and name.strip()), None)

    @property
    def expires(self) -> float:
        """Seconds since 1970. Infinite for a password, and for a token that does not say."""
        end = _claim(self.secret, "exp") if self.is_token else None
        return end if isinstance(end, float) and not isnan(end) else inf

    @property
    def header(self) -> str:
        if self.is_token:
            return f"Bearer {self.secret}"
        return "Basic " + base64.b64encode(f"{self.name}:{self.secret}".encode()).decode()

    def for_api(self) -> dict[str, Any]:
        """The arguments for `ConnectClient` and `SqlClient`."""
        return {"token": self.secret} if self.is_token else {"login": f"{self.name}:{self.secret}"}

    def for_registry(self) -> dict[str, Any]:
        """The arguments for `SchemaRegistry`. They go before a login in its URL."""
        if self.is_token:
            return {"bearer_auth_token": self.secret}
        return {"basic_auth_user_info": f"{self.name}:{self.secret}"}

    def for_kafka(self, own: Mapping[str, Any]) -> dict[str, Any]:
        """A service's arguments for a client, with this login in place of its own. Raises ConfigurationError."""
        arguments = {name: value for name, value in own.items() if not name.startswith("sasl_")}
        if self.is_token:
            return arguments | {"sasl_mechanism": "OAUTHBEARER", "sasl_oauthbearer_token": lambda: self.secret}
        mechanism = own.get("sasl_mechanism")
        if mechanism in ("GSSAPI", "OAUTHBEARER"):
            raise ConfigurationError(f"users cannot log in with a password under {mechanism}")
        return arguments | {"sasl_mechanism": mechanism, "sasl_username": self.name, "sasl_password": self.secret}


def on_behalf_of(user: str, login: str) -> str:
    """A `name:password` that Barnabas's registry limits to what both users may do. Other servers know no such name."""
    name, _, password = login.partition(":")
    return f"{name}{_ON_BEHALF_OF}{quote(user, safe='@')}:{password}"


def _claim(token: str, name: str) -> object:
    try:
        return json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="), parse_int=float)[name]
    except (ValueError, LookupError, TypeError, RecursionError):
        return None


def check_kafka_login(own: Mapping[str, Any]) -> None:
    """Raises ValueError unless Kafka's users can log in where the service does."""
    if own.get("sasl_mechanism") in (None, "GSSAPI"):
        raise ValueError(
            "authentication.method: the brokers check each login, so the service needs security.protocol=SASL_SSL or "
            "SASL_PLAINTEXT, with passwords or OAUTHBEARER; or set barnabas.http.users.file"
        )
