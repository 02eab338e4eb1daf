"""The client certificates that a node refuses although their CA is trusted, such as those of a removed host.

The list is in the metadata, so it reaches all nodes without a restart. Serial numbers name the certificates: a host's
name may return with a new one, and two nodes may share a host.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from barnabas.metadata.setting_values import list_items
from barnabas.runtime.settings.settings import Settings, SettingsError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from barnabas.metadata.configs import ConfigsImage

REFUSED_SERIALS: Final = "barnabas.ssl.refused.serials"
_SERIAL: Final = re.compile(r"[0-9a-fA-F]+(:[0-9a-fA-F]+)*")


class RefusedCertificates:
    def __init__(self, settings: Settings) -> None:
        """Raises SettingsError."""
        check_serials(settings)
        self._of_file: Final = _numbers(settings.list(REFUSED_SERIALS))
        self._serials = self._of_file
        self._text = ""

    def follow(self, configs: ConfigsImage) -> bool:
        """Take the cluster's list, in addition to that of the node's file. Returns whether it has changed."""
        text = configs.of_all_brokers().get(REFUSED_SERIALS, "")
        if text == self._text:
            return False
        self._text, self._serials = text, self._of_file | _numbers(list_items(text))
        return True

    def reason(self, certificate: bytes) -> str | None:
        """Why this trusted certificate is refused, if it is."""
        if not self._serials:
            return None
        from barnabas.client.tls.certificates import read_certificate  # noqa: PLC0415 - nodes without TLS never load it

        serial = read_certificate(certificate).serial
        return f"its certificate {serial:X} is in {REFUSED_SERIALS}" if serial in self._serials else None


def check_serials(settings: Settings) -> None:
    """Raises SettingsError."""
    for text in settings.list(REFUSED_SERIALS):
        if not _SERIAL.fullmatch(text):
            place = settings.place(REFUSED_SERIALS)
            raise SettingsError([f"{place}: {REFUSED_SERIALS}: {text!r} is not a hexadecimal number"])


def _numbers(texts: Iterable[str]) -> frozenset[int]:
    """The previous release stores any text. A wrong item must not cancel the others."""
    return frozenset(int(text.replace(":", ""), 16) for text in texts if _SERIAL.fullmatch(text))
