"""1,000 updates with random keys, by the Iceberg sink and by pyiceberg: `python -m bench.lake [ROWS ...]`"""

from __future__ import annotations

import random
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import pyarrow
from pyiceberg.catalog.sql import SqlCatalog

from barnabas.connect.connectors.iceberg.sink import IcebergSink
from barnabas.connect.driver import SinkDriver

_CHANGES: Final = 1000
_FILE_ROWS: Final = 100_000
_COMMITS: Final = 20
_TABLE: Final = "shop.orders"


def _row(id: int) -> dict[str, Any]:
    return {"id": id, "cents": random.randrange(100_000), "note": random.randbytes(32).hex()}


def _changes(rows: int) -> list[dict[str, Any]]:
    return [_row(id) for id in random.sample(range(rows), _CHANGES)]


@contextmanager
def _measured(label: str, folder: str, commits: int = 1) -> Iterator[None]:
    older, began = set(Path(folder).rglob("*")), time.process_time()
    yield
    seconds, size = time.process_time() - began, sum(it.stat().st_size for it in set(Path(folder).rglob("*")) - older)
    print(f"  {label:38}{seconds / commits:7.2f} CPU s {size / commits / 1e6:8.2f} MB written", flush=True)


def _measure(rows: int, folder: str) -> None:
    own = {"uri": f"sqlite:///{folder}/catalog.db", "warehouse": f"file://{folder}"}
    config = {f"iceberg.catalog.{name}": value for name, value in {"type": "jdbc", **own}.items()}
    config |= {"name": "lake", "iceberg.tables": _TABLE, "iceberg.control.commit.interval-ms": "0"}
    config |= {"iceberg.tables.upsert-mode-enabled": "true", "iceberg.tables.default-id-columns": "id"}
    with SqlCatalog("iceberg", **own) as catalog, SinkDriver(IcebergSink, config) as driver:
        catalog.create_namespace("shop")
        schema = pyarrow.Table.from_pylist([_row(0)]).schema
        ours, theirs = (catalog.create_table(name, schema) for name in (_TABLE, "shop.other"))
        for first in range(0, rows, _FILE_ROWS):
            part = pyarrow.Table.from_pylist([_row(id) for id in range(first, min(rows, first + _FILE_ROWS))])
            ours.append(part)
            theirs.append(part)
        for label, commits in (
            ("the sink's first, with its index", 1),
            ("the sink's later ones, with merges", _COMMITS),
        ):
            with _measured(label, folder, commits):
                for _ in range(commits):
                    driver.send("orders", _changes(rows))
                    driver.flush()
        assert len(ours.refresh().scan(selected_fields=("id",)).to_arrow()) == rows
        with _measured("pyiceberg's upsert", folder):
            theirs.upsert(pyarrow.Table.from_pylist(_changes(rows)), ["id"])


def main() -> None:
    random.seed(0)
    for rows in map(int, sys.argv[1:] or ["200000", "2000000"]):
        print(f"{rows:,} rows")
        with tempfile.TemporaryDirectory() as folder:
            _measure(rows, folder)


if __name__ == "__main__":
    main()
