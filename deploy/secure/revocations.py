"""Remembers the serial numbers of nodes' certificates, so that the cluster can refuse all those of a removed node.

A renewal does not end the old certificate, and a dead host may still have it.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from barnabas.local.secure.protection import NODE_FILE, write_secret
from barnabas.net import certificates
from barnabas.operations.errors import OperationError

_FILE: Final = "certificates.json"


class _Serials(msgspec.Struct):
    earlier: dict[str, list[str]] = {}
    """By a node's folder, the certificates that it has had."""
    refused: list[str] = []


class Revocations:
    """Its methods raise OperationError."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._file: Final = directory / _FILE

    def note(self, folder: str) -> None:
        """Call it before the folder's `node.pem` is replaced or deleted."""
        serials = self._read()
        if serial := _serial_in(self._directory / folder / NODE_FILE):
            serials.earlier[folder] = sorted({*serials.earlier.get(folder, ()), serial})
            self._write(serials)

    def revoke(self, folder: str) -> list[str]:
        """Add the noted certificates of this folder to the refused ones, and return all of those."""
        serials = self._read()
        # Somebody may have copied a file to another node of the same host, which must not be locked out.
        in_use = set(map(_serial_in, self._directory.glob(f"*/{NODE_FILE}")))
        serials.refused += [each for each in serials.earlier.pop(folder, ()) if each not in in_use]
        self._write(serials)
        return serials.refused

    def refused(self) -> list[str]:
        return self._read().refused

    def _read(self) -> _Serials:
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=_Serials) if self._file.exists() else _Serials()
        except msgspec.DecodeError as error:
            raise OperationError(f"{self._file} is corrupt: {error}") from None

    def _write(self, serials: _Serials) -> None:
        write_secret(self._file, msgspec.json.format(msgspec.json.encode(serials)) + b"\n")


def _serial_in(file: Path) -> str | None:
    """None if the file is missing or damaged, which a renewal must be able to mend."""
    try:
        return f"{certificates.read_certificates(file.read_text('latin-1'))[0].serial_number:X}"
    except (FileNotFoundError, certificates.Unusable):
        return None
