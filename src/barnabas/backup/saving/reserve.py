"""An object that holds room for the catalog. In a full store, a run could otherwise neither lock nor remove a point."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Final

from barnabas.backup.format import CATALOG, Catalog, encode_catalog
from barnabas.backup.store import Store
from barnabas.storage.bucket.errors import Full, Missing, Refused

RESERVE: Final = "reserve"
_MARGIN: Final = 32 << 10


async def swap_catalog(store: Store, catalog: Catalog, version: str | None) -> str:
    """Like the bucket's `swap`. If there is no room, it takes the reserve's."""
    data = encode_catalog(catalog)
    try:
        return await store.bucket.swap(CATALOG, data, version)
    except Full:
        await store.bucket.delete([RESERVE])
    return await store.bucket.swap(CATALOG, data, version)


async def fill_reserve(store: Store, catalog: Catalog) -> None:
    """Its bytes are random, because a file system may compress."""
    least = len(encode_catalog(catalog)) + _MARGIN
    with suppress(Missing, Refused):  # a lifecycle rule may have moved it to an archive
        if await store.bucket.get_range(RESERVE, least, 1):
            return
    try:
        await store.bucket.put(RESERVE, os.urandom(2 * least))  # the catalog may grow for a long time
    except Full:
        await store.bucket.put(RESERVE, os.urandom(least + 1))
