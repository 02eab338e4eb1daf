"""The share consumer for asyncio."""

from __future__ import annotations

from typing import Any, ClassVar

from barnabas.client.aio.asyncio_client import AsyncioClient
from barnabas.client.callers.caller import Caller
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.positions import K, V
from barnabas.client.queues.outcomes import AcknowledgementFailed
from barnabas.client.queues.share_consumer import ShareConsumer as TrioShareConsumer


class ShareConsumer(AsyncioClient, TrioShareConsumer[K, V]):
    """`barnabas.client.ShareConsumer` for asyncio."""

    def _caller(self) -> Caller:
        """Each call that crosses to trio passes here, still in its caller's context."""
        self._taking.tasks.outputs.watch_caller()
        return super()._caller()

    async def _return_unheard(self, outcome: Any) -> None:
        """The next call returns the same records."""
        if isinstance(outcome, list):
            self._taking.put_back(outcome)
        elif isinstance(outcome, UndecodableRecord):
            self._taking.put_back_undecodable()

    async def _keep_failures(self, outcome: Any) -> None:
        """The next `commit` raises the same error."""
        if isinstance(outcome, AcknowledgementFailed):
            self._acquiring.held.to_commit.restore(outcome)

    _take_back: ClassVar = {"_take": _return_unheard, "read": _return_unheard, "commit": _keep_failures}
