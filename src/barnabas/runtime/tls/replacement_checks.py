"""Decides whether a new certificate may replace the one in use.

A new certificate is refused if it fails a check that the one in use passes. So a node never gives up something that
works, and a flaw that both have does not block a renewal.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from functools import partial
from ipaddress import ip_address
from typing import NamedTuple, TypeAlias

from barnabas.client.tls.certificates import SERVER, Certificate
from barnabas.client.tls.contexts import identify, trust
from barnabas.client.tls.stores import Authorities, Identity
from barnabas.runtime.tls.principal_mapping import distinguished_name, subject_of, user_name
from barnabas.runtime.tls.profile import ALLOW_DN, ALLOW_SAN, Profile


class Stores(NamedTuple):
    """The content of a keystore and of a truststore."""

    identity: Identity
    authorities: Authorities


_Check: TypeAlias = Callable[[Stores], str | None]
"""Returns what is wrong."""


def out_of_date(certificate: Certificate, now: float) -> str | None:
    """The end of a sentence that begins with the certificate."""
    if now < certificate.begin:
        return f"is not valid before {_day(certificate.begin)}"
    return f"expired on {_day(certificate.end)}" if now >= certificate.end else None


def why_out_of_date(old: Stores, new: Stores, now: float) -> str | None:
    """The one check for a certificate that a request has already been checked for."""
    return _first_new_flaw(_dates(now), old, new)


def why_unfit(profile: Profile, old: Stores, new: Stores, now: float, *, is_named: bool) -> str | None:
    """`is_named` is true if a request has named another keystore, and false if a file has changed.

    Clients may trust other CAs than the node does. So a request may name a certificate that the node itself would not
    trust, except for a listener between nodes. A changed file has nobody to vouch for it.
    """
    checks = list(_dates(now))
    checks += [partial(_lacks_purpose, purpose) for purpose in profile.purposes]
    if old.identity.certificate.is_valid_at(now):
        checks.append(partial(_lacks_issuer, old.identity))
        if profile.joins_nodes or not is_named:
            checks += [partial(_untrusted, profile, purpose) for purpose in profile.purposes]
        if profile.joins_nodes and not profile.has_sasl:
            checks.append(partial(_no_super_user, profile))
        if SERVER in profile.purposes and not profile.allows_fewer_names:
            checks.append(partial(_for_other_hosts, profile.host, old.identity.certificate))
    return _first_new_flaw(checks, old, new)


def why_renamed(profile: Profile, old: Certificate, new: Certificate) -> str | None:
    """Kafka's rules for a request that changes the keystore."""
    before, after = (distinguished_name(subject_of(each)) for each in (old, new))
    if before.lower() != after.lower() and not profile.allows_other_subject:
        return f"the subject would change from {before} to {after}; {ALLOW_DN}=true allows that"
    if (lost := old.names - new.names) and not profile.allows_fewer_names:
        return f"the new certificate lacks the names {', '.join(sorted(lost))}; {ALLOW_SAN}=true allows that"
    return None


def handshake_error(server: ssl.SSLContext, client: ssl.SSLContext) -> ssl.SSLError | None:
    """Let two contexts connect in memory."""
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    waiting = [client.wrap_bio(back, there), server.wrap_bio(there, back, server_side=True)]
    while waiting:
        side = waiting.pop(0)
        try:
            side.do_handshake()
        except ssl.SSLWantReadError as error:
            if not there.pending and not back.pending:
                return error
            waiting.append(side)
        except ssl.SSLError as error:
            return error
    return None


def trusting_anybody() -> ssl.SSLContext:
    """A client for `handshake_error` that agrees to all that a server could."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("ALL:!aNULL")
    return context


def _first_new_flaw(checks: Iterable[_Check], old: Stores, new: Stores) -> str | None:
    return next((flaw for check in checks if (flaw := check(new)) and not check(old)), None)


def _dates(now: float) -> Iterator[_Check]:
    def own(stores: Stores) -> str | None:
        flaw = out_of_date(stores.identity.certificate, now)
        return flaw and f"the certificate {flaw}"

    def of_authorities(stores: Stores) -> str | None:
        flaws = (out_of_date(each, now) for each in stores.identity.entries[0].chain[1:])
        return next((f"the certificate of a CA in its chain {flaw}" for flaw in flaws if flaw), None)

    yield from (own, of_authorities)


def _lacks_purpose(purpose: str, stores: Stores) -> str | None:
    name = "serverAuth" if purpose == SERVER else "clientAuth"
    return None if stores.identity.certificate.serves(purpose) else f"the certificate's extendedKeyUsage lacks {name}"


def _lacks_issuer(old: Identity, stores: Stores) -> str | None:
    """Clients usually know only the root, so the node must send the CAs in between."""
    between = {each.subject for each in old.entries[0].chain[1:] if each.subject != each.issuer}
    chain = stores.identity.entries[0].chain
    missing = ({each.issuer for each in chain} - {each.subject for each in chain}) & between
    return "the keystore lacks the certificate of the intermediate CA" if missing else None


def _untrusted(profile: Profile, purpose: str, stores: Stores) -> str | None:
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), trusting_anybody()
    identify(server, stores.identity, profile.tls)
    if purpose != SERVER:
        identify(client, stores.identity, profile.tls)
    judge = client if purpose == SERVER else server
    judge.verify_mode = ssl.CERT_REQUIRED
    trust(judge, stores.authorities)
    error = handshake_error(server, client)
    if error is None:
        return None
    why = error.verify_message if isinstance(error, ssl.SSLCertVerificationError) else error.reason
    return f"this node's truststore does not trust the certificate ({why}); add a new CA to the truststores first"


def _no_super_user(profile: Profile, stores: Stores) -> str | None:
    user = f"User:{user_name(subject_of(stores.identity.certificate), profile.rules)}"
    return None if user in profile.super_users else f"the node would become {user}, who is not in super.users"


def _for_other_hosts(host: str | None, old: Certificate, stores: Stores) -> str | None:
    certificate = stores.identity.certificate
    if host is not None and _covers(old, host):
        flaw = None if _covers(certificate, host) else f"is not for {host}"
    else:
        hosts = [name.partition(":")[2] for name in old.names if name.startswith(("DNS:", "IP:"))]
        is_kept = not hosts or any(_covers(certificate, each) for each in hosts)
        flaw = None if is_kept else f"is for none of {', '.join(sorted(hosts))}"
    return flaw and f"the certificate {flaw}; {ALLOW_SAN}=true allows that"


def _covers(certificate: Certificate, host: str) -> bool:
    try:
        return f"IP:{ip_address(host)}" in certificate.names
    except ValueError:
        patterns = [name.removeprefix("DNS:") for name in certificate.names if name.startswith("DNS:")]
    common = [str(value).lower() for part in subject_of(certificate) for name, value in part if name == "commonName"]
    return any(each.count(".") == host.count(".") and fnmatchcase(host.lower(), each) for each in patterns or common)


def _day(seconds: float) -> str:
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M:%S} UTC"
