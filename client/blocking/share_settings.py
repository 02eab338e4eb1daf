"""The settings of the blocking share consumer, for type checkers."""

from __future__ import annotations

from typing import Generic

from barnabas.client.blocking.settings import ReadK as ReadK
from barnabas.client.blocking.settings import ReadV as ReadV
from barnabas.client.deserializer import AnyDeserializer
from barnabas.client.security import SecuritySettings


class ShareConsumerSettings(SecuritySettings, Generic[ReadK, ReadV], total=False):
    """See `barnabas.client.ShareConsumer`."""

    key_deserializer: AnyDeserializer[ReadK] | None
    value_deserializer: AnyDeserializer[ReadV] | None
    max_records: int
    prefetch: bool
    max_processing_time: float
    fetch_max_wait: float
    fetch_max_bytes: int
    check_crcs: bool
    request_timeout: float
    client_rack: str
    client_id: str
    tracing: bool | None
