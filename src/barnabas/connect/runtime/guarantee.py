"""Chooses whether a source's task writes exactly once, when the worker's settings leave that open."""

from __future__ import annotations

from typing import Final

from barnabas.client.errors import BrokerError, ClientError, TimedOut
from barnabas.connect.runtime.attempt import Attempt
from barnabas.connect.runtime.common_settings import SourceSettings
from barnabas.protocol.errors import ErrorCode

_REFUSALS: Final = (
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode.INVALID_TRANSACTION_TIMEOUT,
    ErrorCode.UNSUPPORTED_VERSION,
)


def obstacle(attempt: Attempt, settings: SourceSettings) -> str:
    """Why transactions would not help this task, or would change what it does. Empty if they are fine."""
    worker, producer = attempt.worker, attempt.plan.producer
    if not (worker.group_id and worker.offset_storage_topic):
        return "the worker is standalone"
    if not attempt.plugin.exactly_once:
        return "the connector cannot go on precisely after an offset"
    if attempt.plan.tolerant:
        return "errors.tolerance=all could not skip a record that is too large for a transaction"
    if producer.acks in ("0", "1") or producer.enable_idempotence is False:
        return "its producer is not idempotent"
    has_own_login = producer.security_properties() not in ({}, worker.security_properties())
    has_own_offsets = settings.offsets_storage_topic not in (None, "", worker.offset_storage_topic)
    if (has_own_login or producer.bootstrap_servers != worker.bootstrap_servers) and not has_own_offsets:
        return "its producer has a login or a cluster of its own, but no offsets.storage.topic"
    return ""


def is_refusal(error: ClientError) -> bool:
    """Whether the cluster is there, but gives this producer no transactions."""
    if isinstance(error, TimedOut):  # as when it has fewer brokers than its log of transactions wants
        return ErrorCode.COORDINATOR_NOT_AVAILABLE.name in str(error)
    return isinstance(error, BrokerError) and error.code in _REFUSALS
