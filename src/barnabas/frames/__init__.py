"""Topics as Arrow tables, for pandas, Polars and DuckDB: `scan` reads a topic, and `write` writes a frame to one."""

from __future__ import annotations

from importlib.util import find_spec

from barnabas.installation import install_command

if not all(map(find_spec, ("pyarrow", "fastavro"))):
    raise ModuleNotFoundError(f"barnabas.frames needs an extra: {install_command('frames')}", name="pyarrow")

from barnabas.frames.errors import BadRecord, ColumnMismatch, RecordsGone
from barnabas.frames.scanning import Scan, scan
from barnabas.frames.writing import write

__all__ = ["BadRecord", "ColumnMismatch", "RecordsGone", "Scan", "scan", "write"]
