"""The defaults of Bitnami's image, for an environment that was written for it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from barnabas.runtime.settings.endpoints import listeners
from barnabas.runtime.settings.settings import Settings, SettingsError

SETTINGS_FILES: Final = (
    Path("/bitnami/kafka/config/server.properties"),
    Path("/opt/bitnami/kafka/config/server.properties"),
)
_CERTIFICATES: Final = "/bitnami/kafka/config/certs"
_USERS: Final = (
    "KAFKA_CLIENT_USERS",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_CONTROLLER_PASSWORD",
)


def bitnami_defaults(settings: Settings, environment: Mapping[str, str]) -> dict[str, str]:
    """Raises SettingsError if a listener relies on users or stores that only Bitnami's scripts set up."""
    values: dict[str, str] = {}
    if {*settings.list("process.roles")} == {"broker", "controller"} and not settings.is_set("listeners"):
        values["listeners"] = "PLAINTEXT://:9092,CONTROLLER://:9093"
    protocols = {each.name: each.protocol for each in listeners(settings.changed(values))}
    if "SSL" in protocols.values() and not settings.is_set("ssl.client.auth"):
        values["ssl.client.auth"] = "required"
    mistakes = [*_missing_stores(settings.changed(values), protocols)]
    if any(protocol.startswith("SASL") for protocol in protocols.values()):
        mistakes += _unread_users(environment)
    if mistakes:
        raise SettingsError(list(dict.fromkeys(mistakes)))
    return values


def _missing_stores(settings: Settings, protocols: Mapping[str, str]) -> Iterator[str]:
    for listener in (name for name, protocol in protocols.items() if protocol.endswith("SSL")):
        stores = {"keystore": "key"}
        if settings.of_listener(listener, "ssl.client.auth") != "none":
            stores["truststore"] = "certificates"
        for store, inline in stores.items():
            if not any(settings.of_listener(listener, f"ssl.{store}.{form}") for form in ("location", inline)):
                variable = f"KAFKA_CFG_SSL_{store.upper()}"
                yield (
                    f"a TLS listener needs a {store}, and Barnabas does not search for Bitnami's. Set "
                    f"{variable}_LOCATION={_CERTIFICATES}/kafka.{store}.jks and {variable}_PASSWORD, "
                    f"or name a PEM file and set {variable}_TYPE=PEM"
                )


def _unread_users(environment: Mapping[str, str]) -> Iterator[str]:
    if given := [name for name in environment if name.removesuffix("_FILE") in _USERS]:
        yield (
            f"{', '.join(sorted(given))}: Barnabas does not create users from these variables. Remove them. "
            "For SCRAM, set BARNABAS_FIRST_USERS=SCRAM-SHA-512=[name=NAME,password=PASSWORD] and "
            "KAFKA_CFG_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512. For PLAIN, and for the nodes' own credentials, "
            "set KAFKA_CFG_LISTENER_NAME_<LISTENER>_<MECHANISM>_SASL_JAAS_CONFIG"
        )
