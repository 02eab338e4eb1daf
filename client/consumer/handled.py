"""The consumer's method that calls a handler for each record."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from inspect import isawaitable
from typing import TYPE_CHECKING, TypeVar

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.arguments.rules import check_has_run
from barnabas.client.consumer.iteration import Iteration
from barnabas.client.consumer.observing import Observing
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.positions import ConsumerRecord, K, V

if TYPE_CHECKING:
    from barnabas.client.consumer.handling import Handling
    from barnabas.client.dead_letters.policy import DeadLetters

T = TypeVar("T")


@checked_arguments
class Handled(Iteration[K, V], Observing[K, V]):
    """A part of `Consumer`."""

    async def handle(self, handler: Callable[[ConsumerRecord[K, V]], object], dead_letters: DeadLetters | str) -> None:
        """Call `handler`, a plain or async function, with each record, until the iteration ends.

        If it raises an exception, try again as `dead_letters` says, and then write the record to the dead-letter topic.
        Undecodable records go there at once. A topic's name alone gives the default policy. No record is committed for
        you before it is handled or in that topic. Raises ClientError, and the policy's `fatal` errors.
        """
        from barnabas.client.consumer.handling import Handling  # noqa: PLC0415 - saves the producer's import

        handling = Handling(self, handler, dead_letters)
        await self._step(handling.prepare)
        with handling:
            while True:
                try:
                    record = await anext(self)
                except StopAsyncIteration:
                    return
                except UndecodableRecord as error:
                    await self._step(partial(handling.undecodable, error))
                else:
                    await self._handle_one(handling, handler, record)

    async def _handle_one(
        self, handling: Handling, handler: Callable[[ConsumerRecord[K, V]], object], record: ConsumerRecord[K, V]
    ) -> None:
        original = handling.original(record)
        while True:
            try:
                with self.traced(record):
                    if isawaitable(result := handler(record)):
                        result = await result
                break
            except Exception as error:  # noqa: BLE001 - it is raised, or goes into the dead letter
                if not await self._step(partial(handling.failed, original, error)):
                    return
        check_has_run(result, "handler")

    async def _step(self, step: Callable[[], Awaitable[T]]) -> T:
        """Under asyncio, handlers run in the caller's task, and only these steps run in trio."""
        return await step()
