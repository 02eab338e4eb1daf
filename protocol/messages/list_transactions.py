"""ListTransactions, API key 66. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class ListTransactionsRequest(RequestMessage, kw_only=True):
    """ListTransactionsRequest: versions 0 to 2, flexible from 0."""

    state_filters: list[str] = []
    producer_id_filters: list[int] = []
    duration_filter: int = -1
    transactional_id_pattern: str | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("state_filters", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("producer_id_filters", "[]int64", (0, 32767), None, None, -1, (), False, True),
        ("duration_filter", "int64", (1, 32767), None, None, -1, -1, False, True),
        ("transactional_id_pattern", "string", (2, 32767), (2, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "ListTransactionsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_TRANSACTIONS


class ListTransactionsResponse(ResponseMessage, kw_only=True):
    """ListTransactionsResponse: versions 0 to 2, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    unknown_state_filters: list[str] = []
    transaction_states: list[ListTransactionsResponse.TransactionState] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("unknown_state_filters", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("transaction_states", "[]TransactionState", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListTransactionsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_TRANSACTIONS

    class TransactionState(Struct, kw_only=True):
        """A struct of ListTransactionsResponse."""

        transactional_id: str = ""
        producer_id: int = 0
        transaction_state: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("transactional_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("transaction_state", "string", (0, 32767), None, None, -1, "", False, True),
        )
