"""ReportLostRecords, API key 20009. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class ReportLostRecordsRequest(RequestMessage, kw_only=True):
    """ReportLostRecordsRequest: version 0, flexible from 0."""

    coordinator: int = 0
    partitions: list[ReportLostRecordsRequest.Partition] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("coordinator", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("partitions", "[]Partition", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ReportLostRecordsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.REPORT_LOST_RECORDS

    class Producer(Struct, kw_only=True):
        """A struct of ReportLostRecordsRequest."""

        producer_id: int = 0
        producer_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("producer_epoch", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class Partition(Struct, kw_only=True):
        """A struct of ReportLostRecordsRequest."""

        topic: str = ""
        partition: int = 0
        open: list[ReportLostRecordsRequest.Producer] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("open", "[]Producer", (0, 32767), None, None, -1, (), False, True),
        )


class ReportLostRecordsResponse(ResponseMessage, kw_only=True):
    """ReportLostRecordsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    committed: list[ReportLostRecordsResponse.Committed] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("committed", "[]Committed", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ReportLostRecordsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.REPORT_LOST_RECORDS

    class Committed(Struct, kw_only=True):
        """A struct of ReportLostRecordsResponse."""

        index: int = 0
        producer_id: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
        )
