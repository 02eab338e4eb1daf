"""Reads the first rows of a file that a folder already has."""

from __future__ import annotations

import gzip
import json
import zlib
from io import BytesIO
from itertools import islice
from typing import Any, Final

from barnabas.connect.connectors.exact import SAMPLE
from barnabas.storage.bucket.bucket import Bucket
from barnabas.storage.bucket.errors import BucketError, Unavailable

_LARGEST: Final = 64 << 20


def older_rows(bucket: Bucket, folder: str, *, of_keys: bool) -> list[Any]:
    """Empty if the file cannot be read: it may be another program's, or in cold storage."""
    for name, size, _ in reversed(bucket.objects(folder)):
        if 0 < size <= _LARGEST and (".keys." in name) == of_keys and ".headers." not in name:
            try:
                return _rows(name, BytesIO(bucket.get(name).data))
            except Unavailable:
                raise
            except (BucketError, ImportError, ValueError, EOFError, OSError, OverflowError, zlib.error):
                break
    return []


def _rows(name: str, file: BytesIO) -> list[Any]:
    if name.endswith(".parquet"):
        from pyarrow import parquet  # noqa: PLC0415

        return [row for batch in islice(parquet.ParquetFile(file).iter_batches(SAMPLE), 1) for row in batch.to_pylist()]
    if name.endswith(".avro"):
        import fastavro  # noqa: PLC0415

        return list(islice(fastavro.reader(file), SAMPLE))
    return [json.loads(line) for line in islice(gzip.GzipFile(fileobj=file) if name.endswith(".gz") else file, SAMPLE)]
