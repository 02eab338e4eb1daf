"""Connect's data model: schemas, and the records that sources make and sinks take.

Values are plain Python. A schema travels beside its value, and may be `None`.
"""

from barnabas.connect.data.errors import DataError
from barnabas.connect.data.records import Header, Record, SinkRecord, SourceRecord
from barnabas.connect.data.schema import DATE, DECIMAL, TIME, TIMESTAMP, Schema, Type

__all__ = [
    "DATE",
    "DECIMAL",
    "TIME",
    "TIMESTAMP",
    "DataError",
    "Header",
    "Record",
    "Schema",
    "SinkRecord",
    "SourceRecord",
    "Type",
]
