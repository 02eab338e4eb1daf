"""Settings of the transaction coordinator."""

from __future__ import annotations

import msgspec


class TransactionConfig(msgspec.Struct, frozen=True):
    """Times are in seconds, except those whose names end in `_ms`."""

    abort_interval: float = 10.0
    """`transaction.abort.timed.out.transaction.cleanup.interval.ms`"""
    id_expiration_ms: int = 604_800_000
    """`transactional.id.expiration.ms`"""
    expiration_interval: float = 3600.0
    """`transaction.remove.expired.transaction.cleanup.interval.ms`"""
