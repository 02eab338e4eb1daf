"""Stateful stream processing as a library: streams, tables, windows and joins, exactly once, on any Kafka cluster.

Commands and the console read only `status`, so this module imports nothing until a name is used.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from barnabas.streams.app import App as App
    from barnabas.streams.driver import StepCounts as StepCounts
    from barnabas.streams.driver import TestDriver as TestDriver
    from barnabas.streams.dsl.grouped import Cogrouped as Cogrouped
    from barnabas.streams.dsl.grouped import Grouped as Grouped
    from barnabas.streams.dsl.grouped import GroupedInWindows as GroupedInWindows
    from barnabas.streams.dsl.grouped import GroupedTable as GroupedTable
    from barnabas.streams.dsl.stream import Stream as Stream
    from barnabas.streams.dsl.stream import StreamWithKey as StreamWithKey
    from barnabas.streams.dsl.table import GlobalTable as GlobalTable
    from barnabas.streams.dsl.table import Table as Table
    from barnabas.streams.dsl.table import TableWithKey as TableWithKey
    from barnabas.streams.dsl.table import WindowedTable as WindowedTable
    from barnabas.streams.errors import FutureRecord as FutureRecord
    from barnabas.streams.errors import KeylessRecord as KeylessRecord
    from barnabas.streams.errors import LateRecord as LateRecord
    from barnabas.streams.errors import MisplacedKeys as MisplacedKeys
    from barnabas.streams.errors import NullRecord as NullRecord
    from barnabas.streams.errors import QueryError as QueryError
    from barnabas.streams.errors import RecordError as RecordError
    from barnabas.streams.errors import StateUnavailable as StateUnavailable
    from barnabas.streams.errors import StepFailed as StepFailed
    from barnabas.streams.errors import StreamsError as StreamsError
    from barnabas.streams.errors import TopologyError as TopologyError
    from barnabas.streams.errors import UndecodableInput as UndecodableInput
    from barnabas.streams.policies import DeadLetterTopic as DeadLetterTopic
    from barnabas.streams.processors.processor import Processor as Processor
    from barnabas.streams.processors.processor import Record as Record
    from barnabas.streams.processors.stores import KeyValueStore as KeyValueStore
    from barnabas.streams.processors.stores import SessionStore as SessionStore
    from barnabas.streams.processors.stores import WindowStore as WindowStore
    from barnabas.streams.processors.timers import Timer as Timer
    from barnabas.streams.queries.handle import BlockingStoreQueries as BlockingStoreQueries
    from barnabas.streams.queries.handle import StoreQueries as StoreQueries
    from barnabas.streams.runtime.instance import Instance as Instance
    from barnabas.streams.runtime.settings import Options as Options
    from barnabas.streams.serdes.serde import Serde as Serde
    from barnabas.streams.serdes.windowed import Windowed as Windowed
    from barnabas.streams.windows import hopping as hopping
    from barnabas.streams.windows import session as session
    from barnabas.streams.windows import sliding as sliding
    from barnabas.streams.windows import tumbling as tumbling

_NAMES: Final = {
    "app": "App",
    "driver": "StepCounts TestDriver",
    "dsl.grouped": "Cogrouped Grouped GroupedInWindows GroupedTable",
    "dsl.stream": "Stream StreamWithKey",
    "dsl.table": "GlobalTable Table TableWithKey WindowedTable",
    "errors": "FutureRecord KeylessRecord LateRecord MisplacedKeys NullRecord QueryError RecordError StateUnavailable "
    "StepFailed StreamsError TopologyError UndecodableInput",
    "policies": "DeadLetterTopic",
    "processors.processor": "Processor Record",
    "processors.stores": "KeyValueStore SessionStore WindowStore",
    "processors.timers": "Timer",
    "queries.handle": "BlockingStoreQueries StoreQueries",
    "runtime.instance": "Instance",
    "runtime.settings": "Options",
    "serdes.serde": "Serde",
    "serdes.windowed": "Windowed",
    "windows": "hopping session sliding tumbling",
}
_HOMES: Final = {name: home for home, names in _NAMES.items() for name in names.split()}

if not TYPE_CHECKING:
    __all__ = sorted(_HOMES)


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOMES})


def __getattr__(name: str) -> object:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{home}"), name)
