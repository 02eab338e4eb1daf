"""TransactionLogValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part


class TransactionLogValue(Message, kw_only=True):
    """TransactionLogValue: versions 0 to 1, flexible from 1."""

    producer_id: int = 0
    previous_producer_id: int = -1
    next_producer_id: int = -1
    producer_epoch: int = 0
    next_producer_epoch: int = -1
    transaction_timeout_ms: int = 0
    transaction_status: int = 0
    transaction_partitions: list[TransactionLogValue.PartitionsSchema] | None = []
    transaction_last_update_timestamp_ms: int = 0
    transaction_start_timestamp_ms: int = 0
    client_transaction_version: int = 0
    interrupted_epoch: int = -1

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("previous_producer_id", "int64", (1, 32767), None, (1, 32767), 0, -1, False, True),
        ("next_producer_id", "int64", (1, 32767), None, (1, 32767), 1, -1, False, True),
        ("producer_epoch", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("next_producer_epoch", "int16", (1, 32767), None, (1, 32767), 3, -1, False, True),
        ("transaction_timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("transaction_status", "int8", (0, 32767), None, None, -1, 0, False, True),
        ("transaction_partitions", "[]PartitionsSchema", (0, 32767), (0, 32767), None, -1, (), False, True),
        ("transaction_last_update_timestamp_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("transaction_start_timestamp_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("client_transaction_version", "int16", (1, 32767), None, (1, 32767), 2, 0, False, True),
        ("interrupted_epoch", "int16", (1, 32767), None, (1, 32767), 10000, -1, True, True),
    )
    NAME: ClassVar[str] = "TransactionLogValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 1

    class PartitionsSchema(Struct, kw_only=True):
        """A struct of TransactionLogValue."""

        topic: str = ""
        partition_ids: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_ids", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )
