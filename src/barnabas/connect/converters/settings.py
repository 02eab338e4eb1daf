"""What every converter accepts."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from barnabas.connect.api import Settings


class ConverterSettings(Settings):
    """Files often keep two settings after a change of converter. They mean nothing to one that lacks them."""

    without_effect: ClassVar[Mapping[str, tuple[str, ...]]] = {"schemas.enable": (), "schema.registry.url": ()}
