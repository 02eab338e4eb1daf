"""A listener's settings for OAUTHBEARER, and the tokens with which a node logs in to other nodes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias

from barnabas.client.authentication.token_endpoint import Timeouts, check_address, fetch
from barnabas.client.authentication.tokens import Renewal, TokenEndpoint
from barnabas.client.tls.properties import context_of_properties
from barnabas.runtime.settings.definitions import Value
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.authentication.jaas_settings import find_jaas
from barnabas.server.authentication.oauthbearer import BEARER, Claims, TokenRules, unsigned_claims

if TYPE_CHECKING:
    import ssl

    from barnabas.client.authentication.tokens import TokenSource

Reader: TypeAlias = Callable[[str], Claims]

_HANDLER: Final = "sasl.server.callback.handler.class"
_SIGNED: Final = "OAuthBearerValidatorCallbackHandler"
_UNSIGNED: Final = "OAuthBearerUnsecuredValidatorCallbackHandler"
_VALIDATOR: Final = "sasl.oauthbearer.jwt.validator.class"
_VALIDATORS: Final = ("DefaultJwtValidator", "BrokerJwtValidator")
_KEYS: Final = "sasl.oauthbearer.jwks.endpoint.url"
_REFRESH: Final = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
_FRESH_SECONDS: Final = 10.0
"""How long keys are trusted unless `_REFRESH` is set. Kafka's default lets a withdrawn key work for an hour."""
_OF_SIGNED: Final = (_KEYS, "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience")
_SKEW_OF_UNSIGNED: Final = "unsecuredValidatorAllowableClockSkewMs"


class BearerSettings:
    """The settings of one listener, under Kafka's names. A mechanism may have its own:
    `listener.name.LISTENER.oauthbearer.NAME`.
    """

    def __init__(self, settings: Settings, listener: str) -> None:
        self._settings: Final = settings
        self._listener: Final = listener

    def given_as(self, name: str) -> str | None:
        """The name under which the setting is set for this listener, with its prefixes. None if it is not set."""
        prefix = f"listener.name.{self._listener.lower()}."
        return next(filter(self._settings.is_set, (f"{prefix}{BEARER.lower()}.{name}", f"{prefix}{name}", name)), None)

    def mistake(self, name: str, reason: object) -> SettingsError:
        shown = self.given_as(name) or name
        return SettingsError([f"{self._settings.place(shown)}: {shown}: {reason}"])

    def value(self, name: str) -> Value:
        return self._settings.of_listener(self._listener, name, BEARER)

    def text(self, name: str) -> str | None:
        value = self.value(name)
        return None if value is None or value == "" else str(value)

    def seconds(self, name: str) -> float:
        value = self.value(name)
        assert isinstance(value, int)
        return value / (1000 if name.endswith("ms") else 1)

    def number(self, name: str) -> float:
        value = self.value(name)
        assert isinstance(value, int | float)
        return value

    def timeouts(self) -> Timeouts:
        """For the addresses of keys and tokens."""
        names = ("sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms")
        return Timeouts(*(self.seconds(name) if self.value(name) else None for name in names))

    def options(self) -> Mapping[str, str]:
        """The options in `sasl.jaas.config`. All of them are optional."""
        jaas = find_jaas(self._settings, self._listener, BEARER)
        return {} if jaas is None else jaas.options

    def tls(self) -> ssl.SSLContext:
        """For addresses with https. As in Kafka, the `ssl.` settings for them are options of `sasl.jaas.config`."""
        try:
            return context_of_properties(self.options())
        except ValueError as error:
            raise self.mistake("sasl.jaas.config", error) from None


def token_check(settings: Settings, listener: str) -> tuple[Reader, TokenRules]:
    """How this listener reads tokens, and which it accepts. Raises SettingsError if the settings are unclear."""
    own = BearerSettings(settings, listener)
    handler = (own.text(_HANDLER) or "").rpartition(".")[2]
    if handler == _UNSIGNED:
        return unsigned_claims, _rules_for_unsigned(own)
    if handler not in ("", _SIGNED):
        raise own.mistake(_HANDLER, f"{handler} is none of {_SIGNED} and {_UNSIGNED}")
    validator = (own.text(_VALIDATOR) or "").rpartition(".")[2]
    if validator not in _VALIDATORS:
        raise own.mistake(_VALIDATOR, f"{validator} is a class of Java's, and none of {', '.join(_VALIDATORS)}")
    address = own.text(_KEYS)
    if address is None:
        raise own.mistake(
            _KEYS,
            f"is required for {BEARER} and is not set. For tests with unsigned tokens, set {_HANDLER} to "
            f"org.apache.kafka.common.security.oauthbearer.internals.unsecured.{_UNSIGNED}",
        )
    try:
        check_address(address)
    except ValueError as error:
        raise own.mistake(_KEYS, error) from None
    for what in ("issuer", "audience"):
        expected, allowed = f"sasl.oauthbearer.expected.{what}", f"sasl.oauthbearer.allow.unverified.{what}"
        if not own.value(expected) and not own.value(allowed):
            text = f"is required with {_KEYS}, or {allowed}=true: tokens for other services would be accepted"
            raise own.mistake(expected, text)
    from barnabas.server.authentication.jwks import TokenKeys  # noqa: PLC0415 - the extra `security`

    audiences = own.value("sasl.oauthbearer.expected.audience")
    assert isinstance(audiences, list)
    refresh = own.seconds(_REFRESH)
    if own.given_as(_REFRESH) is None or address.startswith("file:"):
        refresh = min(refresh, _FRESH_SECONDS)
    keys = TokenKeys(
        partial(fetch, address, tls=own.tls() if address.startswith("https:") else None, timeouts=own.timeouts()),
        address,
        refresh=refresh,
        first_pause=own.seconds("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
        longest_pause=own.seconds("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
    )
    return keys.claims, TokenRules(
        issuer=own.text("sasl.oauthbearer.expected.issuer"),
        audiences=frozenset(audiences),
        clock_skew=own.seconds("sasl.oauthbearer.clock.skew.seconds"),
        subject=own.text("sasl.oauthbearer.sub.claim.name") or "sub",
        scope=own.text("sasl.oauthbearer.scope.claim.name") or "scope",
    )


def _rules_for_unsigned(own: BearerSettings) -> TokenRules:
    for name in _OF_SIGNED:
        if own.value(name) and own.given_as(name) != name:
            raise own.mistake(name, f"cannot be checked, because {_HANDLER} lets this listener take unsigned tokens")
    options = own.options()
    skew = options.get(_SKEW_OF_UNSIGNED, "0")
    if not skew.isdecimal():
        raise own.mistake("sasl.jaas.config", f"{_SKEW_OF_UNSIGNED} is not a number of milliseconds")
    return TokenRules(
        clock_skew=int(skew) / 1000,
        subject=options.get("unsecuredValidatorPrincipalClaimName", "sub"),
        scope=options.get("unsecuredValidatorScopeClaimName", "scope"),
        scopes=frozenset(options.get("unsecuredValidatorRequiredScope", "").split()),
        needs_issue_time=False,
    )


def own_token(settings: Settings, listener: str) -> TokenSource:
    """The tokens with which this node logs in to others."""
    own, name = BearerSettings(settings, listener), "sasl.oauthbearer.token.endpoint.url"
    address, options = own.text(name), own.options()
    handler = "sasl.login.callback.handler.class"
    if "Unsecured" in (own.text(handler) or ""):
        raise own.mistake(handler, f"a node cannot make unsigned tokens; it gets its tokens at {name}")
    if address is None:
        raise own.mistake(name, "is required and is not set: this node gets its tokens there")
    try:
        return TokenEndpoint(
            address,
            own.text("sasl.oauthbearer.client.credentials.client.id") or options.get("clientId"),
            own.text("sasl.oauthbearer.client.credentials.client.secret") or options.get("clientSecret"),
            own.text("sasl.oauthbearer.scope") or options.get("scope"),
            tls=own.tls() if address.startswith("https:") else None,
            timeouts=own.timeouts(),
            renewal=Renewal(
                share=own.number("sasl.login.refresh.window.factor"),
                jitter=own.number("sasl.login.refresh.window.jitter"),
                shortest=own.seconds("sasl.login.refresh.min.period.seconds"),
                buffer=own.seconds("sasl.login.refresh.buffer.seconds"),
                first_pause=own.seconds("sasl.login.retry.backoff.ms"),
                longest_pause=own.seconds("sasl.login.retry.backoff.max.ms"),
            ),
        )
    except ValueError as error:
        raise own.mistake(name, error) from None
