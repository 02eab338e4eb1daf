"""The consumer's methods that call a handler for each record."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from inspect import isawaitable
from typing import TYPE_CHECKING

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.arguments.rules import check_has_run
from barnabas.client.consumer.hands import Hand
from barnabas.client.consumer.iteration import Iteration
from barnabas.client.consumer.observing import Observing
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.positions import ConsumerRecord, K, V

if TYPE_CHECKING:
    from barnabas.client.consumer.handling import Handling
    from barnabas.client.dead_letters.policy import DeadLetters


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
        reading = self._reading
        with handling:
            await self._step(handling.failures.prepare)
            hand = self._ask(handling.loop)
            while True:
                try:
                    is_due = hand.batch is not reading.batch or reading.now() >= reading.yield_at
                    if is_due or (record := reading.take_record(hand)) is None:
                        hand = self._ask(handling.loop)
                        record = await self._next_record(hand)
                except StopAsyncIteration:
                    return
                except UndecodableRecord as error:
                    await self._step(partial(handling.failures.undecodable, error))
                else:
                    await self._handle_one(handling, handler, record, hand)

    async def _handle_one(
        self,
        handling: Handling,
        handler: Callable[[ConsumerRecord[K, V]], object],
        record: ConsumerRecord[K, V],
        hand: Hand,
    ) -> None:
        original = handling.original(record, hand)
        while True:
            try:
                with self.traced(record):
                    if isawaitable(result := handler(record)):
                        result = await result
                break
            except Exception as error:  # noqa: BLE001 - it is raised, or goes into the dead letter
                if not await self._step(partial(handling.failed, hand, original, error)):
                    return
        check_has_run(result, "handler")

    async def run(
        self,
        handler: Callable[[ConsumerRecord[K, V]], object],
        dead_letters: DeadLetters | str | None = None,
        *,
        concurrency: int = 1,
    ) -> None:
        """Call `handler` with each record, up to `concurrency` at a time, until the iteration ends.

        Records with the same partition and key are handled in order. No commit passes a record whose handler has not
        returned. With `dead_letters`, failures are treated as in `handle`. Otherwise the first exception cancels the
        other handlers and is raised here. Unfinished records are read again.
        """
        from barnabas.client.consumer.handling import Failures  # noqa: PLC0415 - saves the producer's import
        from barnabas.client.consumer.running import Running  # noqa: PLC0415

        failures = None if dead_letters is None else Failures(self, handler, dead_letters)
        self._watch_caller()
        await Running(self, handler, self.traced, failures, concurrency).run()
