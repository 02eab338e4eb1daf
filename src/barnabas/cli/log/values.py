"""Shows keys and values of records to people and programs, decoded if their topic is one of the cluster's own.

The cluster's own records are decoded: offsets, groups, transactions, metadata, and the markers in control batches. If a
record cannot be decoded, it is shown as it is, because people dump a log when something may be wrong with it.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping
from functools import partial
from importlib import import_module
from typing import Any, Final

from barnabas.cli.log.secrets import without_secrets
from barnabas.metadata.records import MetadataRecordError, decode_record
from barnabas.operations.records.coordinators import CODECS, coordinator_fields, readable
from barnabas.protocol import codec
from barnabas.protocol.message import Message
from barnabas.protocol.records.batch import ControlType, Record, control_type, end_txn_marker
from barnabas.protocol.types import Buffer

Fields = dict[str, Any]
Reader = Callable[[Record], Fields]
"""Returns the fields to show for a record's key and value."""

_CONTROL_MESSAGES: Final[Mapping[ControlType, str]] = {
    ControlType.LEADER_CHANGE: "leader_change_message.LeaderChangeMessage",
    ControlType.SNAPSHOT_HEADER: "snapshot_header_record.SnapshotHeaderRecord",
    ControlType.SNAPSHOT_FOOTER: "snapshot_footer_record.SnapshotFooterRecord",
    ControlType.KRAFT_VERSION: "kraft_version_record.KRaftVersionRecord",
    ControlType.KRAFT_VOTERS: "voters_record.VotersRecord",
}


def reader_for(topic: str) -> Reader:
    """The reader for the records of a topic."""
    return _READERS.get(topic, plain)


def plain(record: Record) -> Fields:
    """Key and value as text, or as base64 if they are not text. These are the fields of `barnabas consume --json`."""
    return {**_bytes_field("key", record.key), **_bytes_field("value", record.value)}


def control(record: Record) -> Fields:
    """A record of a control batch."""
    kind = control_type(record.key)
    if (marker := end_txn_marker(record)) is not None:
        return {"control": kind.name, "coordinator_epoch": marker.coordinator_epoch}
    if kind not in _CONTROL_MESSAGES:
        return {"control": kind.name, **plain(record)}
    return {"control": kind.name, "value": _control_value(kind, record.value or b"")}


def _control_value(kind: ControlType, value: Buffer) -> Any:
    module, _, name = _CONTROL_MESSAGES[kind].partition(".")
    message: type[Message] = getattr(import_module(f"barnabas.protocol.messages.{module}"), name)
    return readable(codec.decode(message, 0, value)[0])


def _coordinator(topic: str, record: Record) -> Fields:
    try:
        return coordinator_fields(CODECS[topic], record.key, record.value)
    except ValueError as error:
        return {**plain(record), "unreadable": str(error)}


def _metadata(record: Record) -> Fields:
    try:
        found = decode_record(record.value or b"")
    except MetadataRecordError as error:
        return {**plain(record), "unreadable": str(error)}
    return {"type": type(found).__name__.removesuffix("Record"), "value": readable(without_secrets(found))}


_READERS: Final[Mapping[str, Reader]] = {
    **{topic: partial(_coordinator, topic) for topic in CODECS},
    "__cluster_metadata": _metadata,
}


def _bytes_field(name: str, content: Buffer | None) -> Fields:
    if content is None:
        return {name: None}
    try:
        return {name: bytes(content).decode()}
    except UnicodeDecodeError:
        return {f"{name}_base64": base64.b64encode(content).decode()}


def header_fields(headers: list[tuple[str, bytes | None]]) -> list[Fields]:
    """A record's headers."""
    return [{"name": name, **_bytes_field("value", value)} for name, value in headers]
