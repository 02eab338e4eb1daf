"""pyiceberg rebuilds each list or map of structs from its offsets alone, so it would write a null one as empty.

It has no hook for that step, so its class is replaced.
"""

from __future__ import annotations

from typing import Any

import pyarrow
from pyiceberg.io import pyarrow as files
from pyiceberg.io.pyarrow import ArrowProjectionVisitor


class _KeepsNulls(ArrowProjectionVisitor):
    def list(self, list_type: Any, list_array: Any, value_array: Any) -> Any:
        return _with_nulls(list_array, super().list(list_type, list_array, value_array))

    def map(self, map_type: Any, map_array: Any, key_result: Any, value_result: Any) -> Any:
        return _with_nulls(map_array, super().map(map_type, map_array, key_result, value_result))


def _with_nulls(given: Any, rebuilt: Any) -> Any:
    if rebuilt is None or rebuilt.null_count == given.null_count:
        return rebuilt
    places = [at if is_valid else None for at, is_valid in enumerate(given.is_valid().to_pylist())]
    return rebuilt.take(pyarrow.array(places, pyarrow.int64()))


def keep_nulls() -> None:
    files.__dict__["ArrowProjectionVisitor"] = _KeepsNulls
