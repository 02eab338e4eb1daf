"""The certificate of the workers' REST API. Pure.

Each KafkaConnect has a CA of its own. Its cluster may be anywhere, and its pods run their author's code, which must not
get a certificate that nodes trust.
"""

from collections.abc import Mapping
from typing import Final

from barnabas.kube.api.objects import Key
from barnabas.kube.certificates.authority import DAY, Authority, Leaf, end_of
from barnabas.kube.connect.spec import ConnectSpec

SERVER_FILE: Final = "api.pem"
CA_FILE: Final = "api-ca.crt"
_CA_KEY: Final = "api-ca.key"
_CA_DAYS: Final = 3650


def is_wanted(spec: ConnectSpec, url: str | None, stored: Mapping[str, str]) -> bool:
    """Workers keep the scheme that their clients know. `stored` has the entries of their Secret."""
    if spec.api_tls is not None:
        return spec.api_tls
    if stored:
        return SERVER_FILE in stored
    return url.startswith("https:") if url else spec.tls is not None or spec.authentication is not None


def files_of(service: Key, stored: Mapping[str, str], now: float, dns_domain: str) -> dict[str, str]:
    """They stay the same until a certificate is due for renewal."""
    if _CA_KEY in stored:
        authority = Authority.read(stored[CA_FILE], stored[_CA_KEY])
    else:
        authority = Authority.create("connect-api", _CA_DAYS, now)
    if end_of(authority.certificate) < now + authority.validity_days * DAY:
        authority = authority.renewed(_CA_DAYS, now)
    host, old = f"{service.name}.{service.namespace}", stored.get(SERVER_FILE, "")
    hosts = [service.name, host, f"{host}.svc", f"{host}.svc.{dns_domain}", "localhost"]
    before = Leaf(old, old)
    leaf = authority.keep(before, "CN=connect,O=io.barnabas", hosts, now=now)
    keystore = old if leaf is before else leaf.keystore
    return {SERVER_FILE: keystore, CA_FILE: authority.certificate, _CA_KEY: authority.key}
