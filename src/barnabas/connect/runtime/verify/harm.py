"""Says what differs in a table, and which rows its sources would have to send again. Pure."""

from __future__ import annotations

import shlex
import zlib
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import Struct

from barnabas.connect.runtime.verify.standing import Difference

FEW_KEYS: Final = 100
"""So many rows are repaired by their keys."""
_LONGEST_FILTER: Final = 8000
_SAMPLE: Final = 20
_WORDS: Final = {"missing": "missing", "extra": "not in the source", "different": "different"}


class Origin(Struct, frozen=True):
    connector: str
    table: str


class Mismatch(Struct, frozen=True):
    """What a comparison knows of a table that differs."""

    counts: Mapping[str, int]
    keys: Mapping[str, Sequence[Sequence[str]]]
    """The first of each kind, as the copy has them."""
    places: Mapping[tuple[str, ...], tuple[Origin, str]]
    """By such a key with its cells sorted, the source of the row and the filter that finds it there."""
    sizes: Mapping[Origin, int]
    limits: Mapping[Origin, int | None]
    """How many rows a repair may have each source send. None if it may not ask for any."""


class Harm(Struct, frozen=True):
    difference: Difference
    conditions: Mapping[Origin, str]
    """The filter of each snapshot that repairs it. Empty for all rows."""


def harm_of(mismatch: Mismatch, *, keeps_rows: bool) -> Harm | None:
    """None if only rows differ that the copy keeps on purpose."""
    counts = {kind: count for kind, count in mismatch.counts.items() if count and not (keeps_rows and kind == "extra")}
    if not counts:
        return None
    if filters := _filters(mismatch, counts):
        conditions = {origin: " OR ".join(each) for origin, each in filters.items()}
        rows = {origin: len(each) for origin, each in filters.items()}
    else:
        conditions, rows = dict.fromkeys(mismatch.sizes, ""), dict(mismatch.sizes)
    keys = [key for kind in counts for key in mismatch.keys.get(kind, [()])[:_SAMPLE]]
    difference = Difference(
        ", ".join(f"{n:,} {'row is' if n == 1 else 'rows are'} {_WORDS[kind]}" for kind, n in counts.items()),
        tuple(zlib.crc32(repr(key).encode()) >> 8 for key in keys),
        " && ".join(shlex.join(("barnabas", "connector", "snapshot", it.connector, it.table)) for it in conditions),
        is_allowed=all(mismatch.limits[it] is not None for it in rows),
        is_too_large=any(count > (mismatch.limits[it] or 0) for it, count in rows.items()),
    )
    return Harm(difference, conditions)


def _filters(mismatch: Mismatch, counts: Mapping[str, int]) -> dict[Origin, list[str]]:
    """Empty if it takes whole snapshots. Only those tell a sink which rows are stale."""
    keys = [tuple(sorted(key)) for kind in counts for key in mismatch.keys.get(kind, ())]
    if "extra" in counts or sum(counts.values()) > FEW_KEYS or any(key not in mismatch.places for key in keys):
        return {}
    if sum(len(mismatch.places[key][1]) for key in keys) > _LONGEST_FILTER:
        return {}
    filters: dict[Origin, list[str]] = {}
    for origin, condition in (mismatch.places[key] for key in dict.fromkeys(keys)):
        filters.setdefault(origin, []).append(condition)
    return filters
