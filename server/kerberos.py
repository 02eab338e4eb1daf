"""Logins with Kerberos: the nodes' side of GSSAPI (RFC 4752).

The first messages are Kerberos' own. Then the node offers to continue without Kerberos encryption, because TLS does
that job, and the client agrees.
"""

from __future__ import annotations

import os
from typing import Final

from barnabas.client.kafka_opts import use_kerberos_file
from barnabas.client.kerberos_login import EXTRA, NO_LAYER
from barnabas.client.sasl import GSSAPI
from barnabas.server.kerberos_names import local_name, parse_rules
from barnabas.server.principal import Principal
from barnabas.server.sasl import LoginRefused, invalid_credentials
from barnabas.server.settings import Settings, SettingsError

try:
    import gssapi  # pyright: ignore[reportMissingImports]
    from gssapi.raw.misc import GSSError  # pyright: ignore[reportMissingImports]
except (ImportError, OSError):
    raise SettingsError([f"GSSAPI needs the package gssapi: {EXTRA}"]) from None

_RULES: Final = "sasl.kerberos.principal.to.local.rules"


class KerberosListener:
    """The key of a listener, and its rules for names."""

    def __init__(self, settings: Settings, listener: str, keytab: str, principal: str) -> None:
        """Raises SettingsError if the settings or the keytab cannot be used."""
        use_kerberos_file()
        rules = settings.of_listener(listener, _RULES, GSSAPI)
        assert isinstance(rules, list)
        try:
            self.rules: Final = parse_rules(rules)
            if not os.access(keytab, os.R_OK):
                raise ValueError(f"{keytab} cannot be read")
            self.credentials: Final = gssapi.Credentials(usage="accept", store={"keytab": keytab})
            # Without a realm, the principal gets the default realm from krb5.conf.
            name = gssapi.Name(principal or "kafka", gssapi.NameType.kerberos_principal)
            self.realm: Final = str(name.canonicalize(gssapi.MechType.kerberos)).rpartition("@")[2]
        except (ValueError, GSSError) as error:
            raise SettingsError([f"{settings.place(_RULES)}: listener {listener}, GSSAPI: {error}"]) from None


class KerberosExchange:
    """Three messages or more."""

    expires: float | None = None

    def __init__(self, listener: KerberosListener) -> None:
        self._listener: Final = listener
        self._context: Final = gssapi.SecurityContext(creds=listener.credentials, usage="accept")
        self._has_offered = False

    def answer(self, message: bytes, now: float) -> tuple[bytes, Principal | None]:
        try:
            if not self._context.complete:
                token = self._context.step(message)
                return (token, None) if token else (self._offer(), None)
            if not self._has_offered:
                return self._offer(), None
            chosen = self._context.unwrap(message).message
            client = str(self._context.initiator_name)
        except GSSError as error:
            raise LoginRefused(invalid_credentials(GSSAPI), detail=str(error)) from None
        if chosen[:1] != NO_LAYER[:1]:
            raise LoginRefused(invalid_credentials(GSSAPI), detail=f"{client} wants protection by Kerberos")
        name = local_name(client, self._listener.rules, self._listener.realm)
        if name is None:
            raise LoginRefused(invalid_credentials(GSSAPI), detail=f"no rule of {_RULES} matches {client}")
        return b"", Principal(name)

    def _offer(self) -> bytes:
        self._has_offered = True
        return bytes(self._context.wrap(NO_LAYER, False).message)
