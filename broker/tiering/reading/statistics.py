"""Counts what a broker reads from the bucket."""

from __future__ import annotations

import msgspec


class ReadStatistics(msgspec.Struct):
    """Totals since the broker's start, except `cache_bytes`."""

    requests: int = 0
    bytes: int = 0
    errors: int = 0
    """Failed attempts to read records or to search them, for any reason."""
    damaged: int = 0
    """Those among them that met a corrupt or missing object."""
    last_corrupt: str = ""
    """That object's name."""
    cache_bytes: int = 0
    cache_hits: int = 0
    """Reads that got records from the cache."""
    cache_misses: int = 0
    """Offsets for which readers had to wait."""
    state_builds: int = 0
    """Attempts of replicas to take epochs and producers from the bucket."""
    state_errors: int = 0
