"""Turns errors into HTTP statuses, with the codes of Confluent's REST Proxy. No I/O."""

from __future__ import annotations

from typing import Final

from starlette.exceptions import HTTPException

from barnabas.client.errors import (
    AuthenticationFailed,
    BrokerError,
    ClientError,
    ConfigurationError,
    SchemaRegistryError,
)
from barnabas.client.groups.committed import CommitFailed
from barnabas.protocol.errors import ErrorCode
from barnabas.service.access.permissions import AccessError

_OF_BROKERS: Final = {
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: 40401,
    ErrorCode.UNKNOWN_TOPIC_ID: 40401,
    ErrorCode.TOPIC_ALREADY_EXISTS: 40900,
    ErrorCode.OFFSET_OUT_OF_RANGE: 40900,
    ErrorCode.MESSAGE_TOO_LARGE: 41300,
    ErrorCode.RECORD_LIST_TOO_LARGE: 41300,
    ErrorCode.POLICY_VIOLATION: 42200,
    ErrorCode.OFFSET_METADATA_TOO_LARGE: 42200,
    ErrorCode.THROTTLING_QUOTA_EXCEEDED: 42900,
}


class Refused(Exception):
    """The first three digits of `code` are the status. `details` are more fields for the response."""

    def __init__(self, code: int, message: str, **details: object) -> None:
        super().__init__(message)
        self.code: Final = code
        self.status: Final = code // 100
        self.details: Final = details


EXPECTED: Final = (Refused, ClientError, AccessError, HTTPException)


def refusal_of(error: Exception) -> Refused:
    """For any of the `EXPECTED` errors."""
    match error:
        case Refused():
            return error
        case HTTPException():
            return Refused(error.status_code * 100, error.detail)
        case AccessError():
            return Refused(error.status * 100 + 1, str(error))
    assert isinstance(error, ClientError)
    return Refused(_code_of(error), str(error))


def _code_of(error: ClientError) -> int:
    match error:
        case CommitFailed():
            return 40903
        case BrokerError(code=code) if code in _OF_BROKERS:
            return _OF_BROKERS[code]
        case BrokerError(code=code) if code.name.endswith("AUTHORIZATION_FAILED"):
            return 40301
        case BrokerError(code=code) if code.name.startswith("INVALID_"):
            return 42200
        case SchemaRegistryError(status=status, retriable=False):
            return 40301 if status in (401, 403) else 42205
        case AuthenticationFailed():
            return 40101
        case ConfigurationError():
            return 42200
    return 50302 if error.retriable else 50002
