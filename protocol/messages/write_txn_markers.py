"""WriteTxnMarkers, API key 27. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class WriteTxnMarkersRequest(RequestMessage, kw_only=True):
    """WriteTxnMarkersRequest: versions 1 to 2, flexible from 1."""

    markers: list[WriteTxnMarkersRequest.WritableTxnMarker] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("markers", "[]WritableTxnMarker", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "WriteTxnMarkersRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.WRITE_TXN_MARKERS

    class WritableTxnMarkerTopic(Struct, kw_only=True):
        """A struct of WriteTxnMarkersRequest."""

        name: str = ""
        partition_indexes: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_indexes", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class WritableTxnMarker(Struct, kw_only=True):
        """A struct of WriteTxnMarkersRequest."""

        producer_id: int = 0
        producer_epoch: int = 0
        transaction_result: bool = False
        topics: list[WriteTxnMarkersRequest.WritableTxnMarkerTopic] = []
        coordinator_epoch: int = 0
        transaction_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("producer_epoch", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("transaction_result", "bool", (0, 32767), None, None, -1, False, False, True),
            ("topics", "[]WritableTxnMarkerTopic", (0, 32767), None, None, -1, (), False, True),
            ("coordinator_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("transaction_version", "int8", (2, 32767), None, None, -1, 0, True, True),
        )


class WriteTxnMarkersResponse(ResponseMessage, kw_only=True):
    """WriteTxnMarkersResponse: versions 1 to 2, flexible from 1."""

    markers: list[WriteTxnMarkersResponse.WritableTxnMarkerResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("markers", "[]WritableTxnMarkerResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "WriteTxnMarkersResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 1
    API_KEY: ClassVar[ApiKey] = ApiKey.WRITE_TXN_MARKERS

    class WritableTxnMarkerPartitionResult(Struct, kw_only=True):
        """A struct of WriteTxnMarkersResponse."""

        partition_index: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class WritableTxnMarkerTopicResult(Struct, kw_only=True):
        """A struct of WriteTxnMarkersResponse."""

        name: str = ""
        partitions: list[WriteTxnMarkersResponse.WritableTxnMarkerPartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]WritableTxnMarkerPartitionResult", (0, 32767), None, None, -1, (), False, True),
        )

    class WritableTxnMarkerResult(Struct, kw_only=True):
        """A struct of WriteTxnMarkersResponse."""

        producer_id: int = 0
        topics: list[WriteTxnMarkersResponse.WritableTxnMarkerTopicResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("topics", "[]WritableTxnMarkerTopicResult", (0, 32767), None, None, -1, (), False, True),
        )
