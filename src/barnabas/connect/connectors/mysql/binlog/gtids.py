"""Which transactions were read, by their global ids."""

from __future__ import annotations

import re
import struct
import uuid
from typing import Final


class MariadbGtids:
    """The last transaction of each domain."""

    def __init__(self, text: str) -> None:
        self.domains: Final[dict[int, str]] = {}
        for gtid in filter(None, text.split(",")):
            self.add(gtid.strip())

    def add(self, gtid: str) -> None:
        self.domains[int(gtid.partition("-")[0])] = gtid

    def __str__(self) -> str:
        return ",".join(gtid for _, gtid in sorted(self.domains.items()))


class MysqlGtids:
    """Ranges of numbers for each server, or for each server and tag."""

    def __init__(self, text: str) -> None:
        self._ranges: Final[dict[str, list[tuple[int, int]]]] = {}
        for entry in filter(None, text.split(",")):
            server, *parts = entry.strip().lower().split(":")
            origin = server = str(uuid.UUID(server))
            for part in parts:
                if found := re.fullmatch(r"(\d+)(?:-(\d+))?", part):
                    self._merge(origin, int(found[1]), int(found[2] or found[1]))
                else:
                    origin = f"{server}:{part}"

    def add(self, gtid: str) -> None:
        origin, _, number = gtid.rpartition(":")
        self._merge(origin, int(number), int(number))

    def _merge(self, origin: str, first: int, last: int) -> None:
        apart = []
        for low, high in self._ranges.get(origin, ()):
            if high + 1 < first or last + 1 < low:
                apart.append((low, high))
            else:
                first, last = min(first, low), max(last, high)
        self._ranges[origin] = sorted([*apart, (first, last)])

    def __str__(self) -> str:
        entries = sorted(self._ranges.items())
        return ",".join(origin + "".join(f":{low}-{high}" for low, high in ranges) for origin, ranges in entries)

    def encoded(self) -> bytes:
        count, has_tags = len(self._ranges), any(":" in origin for origin in self._ranges)
        data = struct.pack("<Q", 1 << 56 | count << 8 | 1 if has_tags else count)
        for origin, ranges in sorted(self._ranges.items()):
            server, _, tag = origin.partition(":")
            data += uuid.UUID(server).bytes + (bytes([2 * len(tag)]) + tag.encode() if has_tags else b"")
            data += struct.pack("<Q", len(ranges)) + b"".join(struct.pack("<QQ", low, high + 1) for low, high in ranges)
        return data


def parse_gtids(text: str) -> MariadbGtids | MysqlGtids:
    """Raises ValueError."""
    return MariadbGtids(text) if re.fullmatch(r"(\d+-\d+-\d+(,\s*|$))+", text) else MysqlGtids(text)
