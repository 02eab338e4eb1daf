"""The settings of the blocking share consumer, for type checkers."""

from __future__ import annotations

from barnabas.client.blocking.settings import ReaderSettings
from barnabas.client.blocking.settings import ReadK as ReadK
from barnabas.client.blocking.settings import ReadV as ReadV


class ShareConsumerSettings(ReaderSettings[ReadK, ReadV], total=False):
    """See `barnabas.client.ShareConsumer`."""

    max_records: int
    prefetch: bool
    max_processing_time: float
