"""AddPartitionsToTxn, API key 24. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class AddPartitionsToTxnRequest(RequestMessage, kw_only=True):
    """AddPartitionsToTxnRequest: versions 0 to 5, flexible from 3."""

    transactions: list[AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction] = []
    v3_and_below_transactional_id: str = ""
    v3_and_below_producer_id: int = 0
    v3_and_below_producer_epoch: int = 0
    v3_and_below_topics: list[AddPartitionsToTxnRequest.AddPartitionsToTxnTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("transactions", "[]AddPartitionsToTxnTransaction", (4, 32767), None, None, -1, (), False, True),
        ("v3_and_below_transactional_id", "string", (0, 3), None, None, -1, "", False, True),
        ("v3_and_below_producer_id", "int64", (0, 3), None, None, -1, 0, False, True),
        ("v3_and_below_producer_epoch", "int16", (0, 3), None, None, -1, 0, False, True),
        ("v3_and_below_topics", "[]AddPartitionsToTxnTopic", (0, 3), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AddPartitionsToTxnRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.ADD_PARTITIONS_TO_TXN

    class AddPartitionsToTxnTopic(Struct, kw_only=True):
        """A struct of AddPartitionsToTxnRequest."""

        name: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class AddPartitionsToTxnTransaction(Struct, kw_only=True):
        """A struct of AddPartitionsToTxnRequest."""

        transactional_id: str = ""
        producer_id: int = 0
        producer_epoch: int = 0
        verify_only: bool = False
        topics: list[AddPartitionsToTxnRequest.AddPartitionsToTxnTopic] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("transactional_id", "string", (4, 32767), None, None, -1, "", False, True),
            ("producer_id", "int64", (4, 32767), None, None, -1, 0, False, True),
            ("producer_epoch", "int16", (4, 32767), None, None, -1, 0, False, True),
            ("verify_only", "bool", (4, 32767), None, None, -1, False, False, True),
            ("topics", "[]AddPartitionsToTxnTopic", (4, 32767), None, None, -1, (), False, True),
        )


class AddPartitionsToTxnResponse(ResponseMessage, kw_only=True):
    """AddPartitionsToTxnResponse: versions 0 to 5, flexible from 3."""

    throttle_time_ms: int = 0
    error_code: int = 0
    results_by_transaction: list[AddPartitionsToTxnResponse.AddPartitionsToTxnResult] = []
    results_by_topic_v3_and_below: list[AddPartitionsToTxnResponse.AddPartitionsToTxnTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (4, 32767), None, None, -1, 0, True, True),
        ("results_by_transaction", "[]AddPartitionsToTxnResult", (4, 32767), None, None, -1, (), False, True),
        ("results_by_topic_v3_and_below", "[]AddPartitionsToTxnTopicResult", (0, 3), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AddPartitionsToTxnResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.ADD_PARTITIONS_TO_TXN

    class AddPartitionsToTxnPartitionResult(Struct, kw_only=True):
        """A struct of AddPartitionsToTxnResponse."""

        partition_index: int = 0
        partition_error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("partition_error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class AddPartitionsToTxnTopicResult(Struct, kw_only=True):
        """A struct of AddPartitionsToTxnResponse."""

        name: str = ""
        results_by_partition: list[AddPartitionsToTxnResponse.AddPartitionsToTxnPartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("results_by_partition", "[]AddPartitionsToTxnPartitionResult", (0, 32767), None, None, -1, (), False, True),
        )

    class AddPartitionsToTxnResult(Struct, kw_only=True):
        """A struct of AddPartitionsToTxnResponse."""

        transactional_id: str = ""
        topic_results: list[AddPartitionsToTxnResponse.AddPartitionsToTxnTopicResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("transactional_id", "string", (4, 32767), None, None, -1, "", False, True),
            ("topic_results", "[]AddPartitionsToTxnTopicResult", (4, 32767), None, None, -1, (), False, True),
        )
