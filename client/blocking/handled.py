"""The blocking forms of `Consumer.handle` and `Consumer.run`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import wraps
from math import inf
from threading import get_ident
from typing import Any, TypeVar

import trio

from barnabas.client.arguments import rules
from barnabas.client.blocking.client_thread import ClientThread
from barnabas.client.blocking.loops import next_record
from barnabas.client.consumer.consumer import Consumer
from barnabas.client.consumer.handling import Handling
from barnabas.client.consumer.hands import Hand
from barnabas.client.dead_letters.policy import DeadLetters
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientClosed
from barnabas.client.positions import ConsumerRecord

T = TypeVar("T")
Record = ConsumerRecord[Any, Any]


def handle_records(
    thread: ClientThread[Consumer[Any, Any]],
    handler: Callable[[Record], object],
    dead_letters: DeadLetters | str,
) -> None:
    """The handler runs in the caller's thread."""
    rules.plain_function(handler, "handler")
    handling = Handling(thread.client, rules.handler(handler, "handler"), dead_letters)

    def step(run: Callable[..., Awaitable[T]], *arguments: object) -> T:
        return thread.call(lambda _: run(*arguments))

    def handle_one(record: Record, hand: Hand) -> None:
        original = handling.original(record, hand)
        while True:
            try:
                with thread.client.traced(record):
                    result = handler(record)
                break
            except Exception as error:  # noqa: BLE001 - it is raised, or goes into the dead letter
                if not step(handling.failed, hand, original, error):
                    return
        rules.check_has_ended(result, "handler")

    def following(hand: Hand | None) -> tuple[Record, Hand]:
        reading = thread.client._reading
        with thread.turn:
            if hand is not None and hand.batch is reading.batch and (record := reading.take_record(hand)) is not None:
                return record, hand
        return next_record(thread, handling.loop)

    hand: Hand | None = None
    step(handling.failures.prepare)
    thread.look(lambda _: handling.__enter__())
    try:
        while True:
            try:
                record, hand = following(hand)
            except StopIteration:
                return
            except UndecodableRecord as error:
                step(handling.failures.undecodable, error)
            else:
                handle_one(record, hand)
    finally:
        with suppress(ClientClosed):
            thread.look(lambda _: handling.__exit__())


def run_in_threads(
    thread: ClientThread[Consumer[Any, Any]],
    handler: Callable[[Record], object],
    dead_letters: DeadLetters | str | None,
    concurrency: int,
) -> None:
    """A thread cannot be cancelled, so the run waits for its handlers for as long as the caller waits for the run."""
    rules.handler(rules.plain_function(handler, "handler"), "handler")
    unlimited, waits = trio.CapacityLimiter(inf), set[trio.CancelScope]()

    def work(record: Record, wait: trio.CancelScope) -> list[object]:
        thread.awaited[get_ident()] = wait
        try:
            return [handler(record)]
        finally:
            del thread.awaited[get_ident()]

    @wraps(handler, updated=())  # dead letters name the handler
    async def in_thread(record: Record) -> object:
        boxed: list[object] = []  # trio refuses a coroutine as a result
        with trio.CancelScope(shield=True) as wait:
            waits.add(wait)
            try:
                boxed = await trio.to_thread.run_sync(work, record, wait, abandon_on_cancel=True, limiter=unlimited)
            finally:
                waits.remove(wait)
        return boxed[0]

    def stop_waiting() -> None:
        for wait in waits:
            wait.shield = False

    try:
        thread.call(lambda consumer: consumer.run(in_thread, dead_letters, concurrency=concurrency))
    finally:
        with suppress(ClientClosed):
            thread.soon(stop_waiting)
