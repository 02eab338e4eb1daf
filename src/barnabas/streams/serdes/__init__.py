"""How keys and values become bytes: text, JSON, numbers, the registry's formats, and a default for any Python value.

Nothing here does I/O.
"""

from barnabas.streams.serdes.declared import Declared, serde_of
from barnabas.streams.serdes.plain import BYTES, DOUBLE, INTEGER, JSON, LONG, TEXT, TEXT_OR_JSON, json_of
from barnabas.streams.serdes.python import PYTHON, PYTHON_KEY
from barnabas.streams.serdes.registry import avro, json_schema, protobuf
from barnabas.streams.serdes.serde import Serde
from barnabas.streams.serdes.windowed import Windowed, session_keys, window_keys

__all__ = [
    "BYTES",
    "DOUBLE",
    "INTEGER",
    "JSON",
    "LONG",
    "PYTHON",
    "PYTHON_KEY",
    "TEXT",
    "TEXT_OR_JSON",
    "Declared",
    "Serde",
    "Windowed",
    "avro",
    "json_of",
    "json_schema",
    "protobuf",
    "serde_of",
    "session_keys",
    "window_keys",
]
