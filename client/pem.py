"""Converts users' key and certificate files to PEM text that OpenSSL can read in full.

OpenSSL silently ignores a certificate after a byte order mark, and does not know UTF-16 or the line ends of old Macs.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from barnabas.client.pkcs12 import is_pkcs12, pem_of_pkcs12
from barnabas.client.text_files import UnreadableText, decode_text


class NotPem(ValueError):
    """The file is neither PEM nor a PKCS12 store that can be opened. The message is worded to follow the file name."""


def is_pem(text: str) -> bool:
    """Whether this is the text itself, and not the name of a file."""
    return "-----BEGIN " in text


def read_pem(path: str, password: str | None = None) -> tuple[str, bool]:
    """The text of a file, and whether OpenSSL can read the file as it is. Raises OSError and NotPem.

    `password` opens a PKCS12 store. Its key is then encrypted with the same password in the text.
    """
    content = Path(path).read_bytes()
    if is_pkcs12(content):
        try:
            return pem_of_pkcs12(content, password), False
        except ValueError as error:
            raise NotPem(str(error)) from None
    try:
        text = decode_text(content, otherwise="latin-1")
    except UnreadableText:
        text = ""
    if not is_pem(text):
        raise NotPem(
            "is neither a PEM file nor a PKCS12 store; to convert Java's older kind: keytool -importkeystore "
            f"-srckeystore {path} -destkeystore store.p12 -deststoretype PKCS12"
        )
    return text, text.encode() == content.replace(b"\r\n", b"\n")


@contextmanager
def as_file(text: str) -> Iterator[str]:
    """The path of a file with this text. Nobody else can read it, and it is deleted afterwards."""
    from tempfile import NamedTemporaryFile

    with NamedTemporaryFile("w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        yield file.name
