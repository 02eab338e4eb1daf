"""DescribeTransactions, API key 65. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeTransactionsRequest(RequestMessage, kw_only=True):
    """DescribeTransactionsRequest: version 0, flexible from 0."""

    transactional_ids: list[str] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("transactional_ids", "[]string", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeTransactionsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_TRANSACTIONS


class DescribeTransactionsResponse(ResponseMessage, kw_only=True):
    """DescribeTransactionsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    transaction_states: list[DescribeTransactionsResponse.TransactionState] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("transaction_states", "[]TransactionState", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeTransactionsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_TRANSACTIONS

    class TopicData(Struct, kw_only=True):
        """A struct of DescribeTransactionsResponse."""

        topic: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class TransactionState(Struct, kw_only=True):
        """A struct of DescribeTransactionsResponse."""

        error_code: int = 0
        transactional_id: str = ""
        transaction_state: str = ""
        transaction_timeout_ms: int = 0
        transaction_start_time_ms: int = 0
        producer_id: int = 0
        producer_epoch: int = 0
        topics: list[DescribeTransactionsResponse.TopicData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("transactional_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("transaction_state", "string", (0, 32767), None, None, -1, "", False, True),
            ("transaction_timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("transaction_start_time_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("producer_epoch", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        )
