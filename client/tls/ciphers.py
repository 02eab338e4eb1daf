"""Limits a context to the versions of TLS and the cipher suites that the settings list, under Java's names.

Old lists name versions and suites that are no longer safe. Java skips them, and so does this module. A list with
nothing else in it is refused, and so is a name that means nothing.
"""

from __future__ import annotations

import ctypes
import re
import ssl
import sys
from collections.abc import Sequence
from typing import Final

from barnabas.client.tls.settings import TlsMistake, TlsSettings, names_in

_VERSIONS: Final = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
_OLD_VERSIONS: Final = ("TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello")
_OF_TLS_13: Final = ("TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_GCM_SHA256")
_EXCHANGES: Final = {
    "ECDHE_ECDSA": "ECDHE-ECDSA-",
    "ECDHE_RSA": "ECDHE-RSA-",
    "DHE_RSA": "DHE-RSA-",
    "DHE_DSS": "DHE-DSS-",
    "RSA": "",
}
_CIPHERS: Final = {
    "AES_256_GCM_SHA384": "AES256-GCM-SHA384",
    "AES_128_GCM_SHA256": "AES128-GCM-SHA256",
    "CHACHA20_POLY1305_SHA256": "CHACHA20-POLY1305",
    "AES_256_CBC_SHA384": "AES256-SHA384",
    "AES_256_CBC_SHA256": "AES256-SHA256",
    "AES_128_CBC_SHA256": "AES128-SHA256",
    "AES_256_CBC_SHA": "AES256-SHA",
    "AES_128_CBC_SHA": "AES128-SHA",
}
_OF_TLS_12: Final = {
    f"TLS_{exchange}_WITH_{cipher}": prefix + name
    for exchange, prefix in _EXCHANGES.items()
    for cipher, name in _CIPHERS.items()
}
"""Java's names, and OpenSSL's."""
_RETIRED: Final = re.compile(
    rf"(TLS|SSL)_({'|'.join(_EXCHANGES)}|ECDH_ECDSA|ECDH_RSA|(EC)?DH_anon)(_EXPORT)?_WITH_"
    rf"({'|'.join(_CIPHERS)}|(3DES_EDE_CBC|DES_CBC|DES40_CBC|RC4_128|RC4_40|NULL)_(SHA|SHA256|MD5))"
)
_NO_SUITE: Final = "TLS_EMPTY_RENEGOTIATION_INFO_SCSV"


def limit(context: ssl.SSLContext, settings: TlsSettings) -> list[str]:
    """Returns the names that were skipped. Raises TlsMistake."""
    listed = names_in(settings.get("ssl_enabled_protocols"))
    if unknown := [name for name in listed if name not in (*_VERSIONS, *_OLD_VERSIONS)]:
        raise TlsMistake("ssl_enabled_protocols", f"{unknown[0]} is not one of {', '.join(_VERSIONS)}")
    versions = [name for name in _VERSIONS if name in listed or not listed]
    if not versions:
        raise TlsMistake("ssl_enabled_protocols", f"these versions are no longer safe; add {' or '.join(_VERSIONS)}")
    skipped = [name for name in listed if name in _OLD_VERSIONS]
    if suites := [name for name in names_in(settings.get("ssl_cipher_suites")) if name != _NO_SUITE]:
        usable = _set_suites(context, suites, versions)
        if not any(usable.values()):
            raise TlsMistake("ssl_cipher_suites", f"has no suite that can be used with {' or '.join(versions)}")
        versions = [name for name in versions if usable[name]]
        skipped += [name for name in suites if not any(name in each for each in usable.values())]
    context.minimum_version, context.maximum_version = _VERSIONS[versions[0]], _VERSIONS[versions[-1]]
    return skipped


def _set_suites(context: ssl.SSLContext, suites: Sequence[str], versions: Sequence[str]) -> dict[str, list[str]]:
    """Returns the suites that are in use, by version."""
    java_names = {openssl: java for java, openssl in _OF_TLS_12.items()}
    for name in suites:
        if name not in _OF_TLS_13 and not _RETIRED.fullmatch(name):
            hint = f"; Java calls it {java_names[name]}" if name in java_names else ""
            raise TlsMistake("ssl_cipher_suites", f"{name} is not a known cipher suite{hint}")
    usable: dict[str, list[str]] = {name: [] for name in versions}
    if "TLSv1.2" in usable:
        try:
            context.set_ciphers(":".join(_OF_TLS_12[name] for name in suites if name in _OF_TLS_12) or "!ALL")
        except ssl.SSLError:
            pass  # no suite is left for this version, so the caller turns it off
        else:
            usable["TLSv1.2"] = [java_names[name] for name in _suites_of(context) if name in java_names]
    if "TLSv1.3" in usable and (wanted := [name for name in suites if name in _OF_TLS_13]):
        _set_tls_13_suites(context, ":".join(wanted))
        usable["TLSv1.3"] = [name for name in _suites_of(context) if name.startswith("TLS_")]
        if more := [name for name in usable["TLSv1.3"] if name not in wanted]:
            raise TlsMistake(
                "ssl_cipher_suites",
                f"this build of Python cannot turn off {' and '.join(more)}; list all suites of TLSv1.3 or none, "
                "or use Python 3.15 or newer",
            )
    return usable


def _suites_of(context: ssl.SSLContext) -> list[str]:
    return [each["name"] for each in context.get_ciphers()]


def _set_tls_13_suites(context: ssl.SSLContext, names: str) -> None:
    """The caller checks whether this had an effect.

    Python has a method for it from 3.15 on. Before that, we call the OpenSSL that `_ssl` is linked to. In all those
    versions of CPython, the pointer to OpenSSL's context is the first field after the object's header.
    """
    if method := getattr(context, "set_ciphersuites", None):
        method(names)
        return
    library = getattr(sys.modules["_ssl"], "__file__", None)
    if library is None or sys.implementation.name != "cpython" or sys.version_info[:2] > (3, 14):
        return
    try:
        function = ctypes.PyDLL(library).SSL_CTX_set_ciphersuites
    except (OSError, AttributeError):
        return
    function(ctypes.c_void_p.from_address(id(context) + object.__basicsize__), names.encode())
