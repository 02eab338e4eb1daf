"""Connect: a worker with Kafka Connect's REST API and topics, and connectors that move data in and out.

This module has what the author of a plugin needs. `barnabas.connect.driver` runs a connector in a test.
"""

from barnabas.connect.api import (
    ConnectError,
    Converter,
    FatalError,
    Offsets,
    Predicate,
    RetriableError,
    SettingError,
    Settings,
    Sink,
    SinkContext,
    Source,
    SourceContext,
    Transform,
    setting,
)
from barnabas.connect.data import DataError, Header, Record, Schema, SinkRecord, SourceRecord

__all__ = [
    "ConnectError",
    "Converter",
    "DataError",
    "FatalError",
    "Header",
    "Offsets",
    "Predicate",
    "Record",
    "RetriableError",
    "Schema",
    "SettingError",
    "Settings",
    "Sink",
    "SinkContext",
    "SinkRecord",
    "Source",
    "SourceContext",
    "SourceRecord",
    "Transform",
    "setting",
]
