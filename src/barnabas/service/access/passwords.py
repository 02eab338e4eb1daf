"""The passwords in a users file, in the forms of Jetty, which Confluent's registry uses:

    secret                                     the password itself
    OBF:1yta1t331v8w1v9q1t331ytc               the password, made hard to read
    MD5:5ebe2294ecd0e0f08eab7690d2a6ee69       a hash; also MD:SHA-256:...
    CRYPT:anU6XuURgdBAE                        a hash of its first eight characters, by Unix crypt

Text that looks like any other hash is refused. As a password, it would let in everyone who has seen the file.
"""

from __future__ import annotations

import hashlib
import hmac
import re
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from importlib import import_module
from typing import Final

_OBFUSCATED: Final = re.compile(r"(?:U?[0-9a-z]{4})+")
_OTHER_HASH: Final = re.compile(
    r"(?:md\d?|obf|[bs]?crypt|s?sha[\d-]*|pbkdf2[\w-]*|argon2\w*):"
    r"|\$(?:[1567y]|2[abxy]?|apr1|scrypt|pbkdf2[\w-]*|argon2\w*)\$"
    r"|\{(?:s?md5|[bs]?crypt|s?sha[\d-]*|pbkdf2[\w-]*|argon2\w*)\}",
    re.IGNORECASE,
)
_DIGESTS: Final = {
    "MD5": "md5",
    "SHA-1": "sha1",
    **{f"SHA-{bits}": f"sha{bits}" for bits in (224, 256, 384, 512)},
    **{f"SHA3-{bits}": f"sha3_{bits}" for bits in (224, 256, 384, 512)},
}


@dataclass(frozen=True, slots=True)
class Password:
    """`stored` is what `transform` makes of the right password."""

    stored: bytes = field(repr=False)
    transform: Callable[[bytes], bytes] = bytes

    def matches(self, given: str) -> bool:
        """Jetty hashes a password's bytes in ISO-8859-1, and tools such as md5sum those in UTF-8."""
        forms = {given.encode()}
        if self.transform is not bytes:
            with suppress(UnicodeEncodeError):
                forms.add(given.encode("latin-1"))
        return any(hmac.compare_digest(self.transform(form), self.stored) for form in forms)


def is_plain(text: str) -> bool:
    """Whether the text is the password itself."""
    return _OTHER_HASH.match(text) is None


def parse_password(text: str) -> Password:
    """Raises ValueError with a reason that does not quote the text."""
    if is_plain(text):
        return Password(text.encode())
    kind, _, rest = text.partition(":")
    match kind:
        case "OBF":
            return Password(_revealed(rest))
        case "MD5":
            return _digest("MD5", rest)
        case "MD":
            algorithm, _, digits = rest.partition(":")
            return _digest(algorithm.upper(), digits)
        case "CRYPT":
            return _crypt(rest)
    raise ValueError("the password looks like a hash, and the registry checks only MD5:, MD:, CRYPT: and OBF:")


def _digest(algorithm: str, digits: str) -> Password:
    name = _DIGESTS.get(algorithm)
    if name is None:
        raise ValueError(f"MD: must be followed by one of {', '.join(_DIGESTS)}")
    length = 2 * hashlib.new(name).digest_size
    if not re.fullmatch(f"[0-9a-fA-F]{{{length}}}", digits):
        raise ValueError(f"a hash by {algorithm} has {length} hexadecimal digits")
    return Password(bytes.fromhex(digits), lambda given: hashlib.new(name, given).digest())


def _crypt(stored: str) -> Password:
    if not re.fullmatch(r"[./0-9A-Za-z]{13}", stored):
        raise ValueError("CRYPT: must be followed by 13 letters, digits, dots or slashes")
    try:
        des = import_module("passlib.hash").des_crypt.using(salt=stored[:2])  # few files need it, and it takes 0.1 s
    except ModuleNotFoundError:
        raise ValueError("CRYPT: needs another package: pip install passlib") from None
    return Password(stored.encode(), lambda given: b"" if b"\0" in given else des.hash(given[:8]).encode())


def _revealed(text: str) -> bytes:
    """Each group is a number in base 36 that mixes a byte with its counterpart from the password's other end."""
    if not _OBFUSCATED.fullmatch(text):
        raise ValueError("OBF: must be followed by groups of four letters or digits")
    found = bytearray()
    for marked, digits in re.findall(r"(U?)(.{4})", text):
        high, low = divmod(int(digits, 36), 256)
        found.append((high if marked else (high + low) // 2 - 127) % 256)
    return _revealed(found[4:].decode("latin-1")) if found.startswith(b"OBF:") else bytes(found)
