"""Gives the security settings in a file for librdkafka (kcat, confluent-kafka) the names that Java has for them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_JAVA_NAMES: Final = {
    "sasl.mechanisms": "sasl.mechanism",
    "sasl.oauthbearer.client.id": "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.secret": "sasl.oauthbearer.client.credentials.client.secret",
    "ssl.ca.location": "ssl.truststore.location",
    "ssl.ca.pem": "ssl.truststore.certificates",
    "ssl.certificate.location": "ssl.keystore.location",
    "ssl.certificate.pem": "ssl.keystore.certificate.chain",
    "ssl.key.pem": "ssl.keystore.key",
}
_AS_HERE: Final = {("ssl.ca.location", "probe"), ("sasl.oauthbearer.method", "oidc")}
"""These ask for what the client does anyway: trust the system's authorities, and get tokens at the endpoint."""
_IDENTIFICATION: Final = "ssl.endpoint.identification.algorithm"


def with_java_names(properties: Mapping[str, str]) -> dict[str, str]:
    """Raises ValueError if a setting has different values under its two names."""
    found: dict[str, str] = {}
    for name, value in properties.items():
        if (name, value.lower()) in _AS_HERE:
            continue
        java = _JAVA_NAMES.get(name, name)
        if found.setdefault(java, value) != value:
            other = next(each for each, same in _JAVA_NAMES.items() if same == java)
            raise ValueError(f"{java} and {other} differ; keep one of them")
    if found.get(_IDENTIFICATION, "").lower() == "none":
        found[_IDENTIFICATION] = ""
    return found
