"""The blocking form of `Consumer.handle`: the handler runs in the caller's thread."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from typing import Any, TypeVar

from barnabas.client.arguments import rules
from barnabas.client.blocking.client_thread import ClientThread
from barnabas.client.consumer.consumer import Consumer
from barnabas.client.consumer.handling import Handling
from barnabas.client.dead_letters.policy import DeadLetters
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientClosed
from barnabas.client.positions import ConsumerRecord

T = TypeVar("T")
Record = ConsumerRecord[Any, Any]


def handle_records(
    thread: ClientThread[Consumer[Any, Any]],
    records: Iterator[Record],
    handler: Callable[[Record], object],
    dead_letters: DeadLetters | str,
) -> None:
    """`records` is the blocking consumer whose thread this is."""
    rules.plain_function(handler, "handler")
    handling = Handling(thread.client, rules.handler(handler, "handler"), dead_letters)

    def step(run: Callable[..., Awaitable[T]], *arguments: object) -> T:
        return thread.call(lambda _: run(*arguments))

    def handle_one(record: Record) -> None:
        original = handling.original(record)
        while True:
            try:
                with thread.client.traced(record):
                    result = handler(record)
                break
            except Exception as error:  # noqa: BLE001 - it is raised, or goes into the dead letter
                if not step(handling.failed, original, error):
                    return
        rules.check_has_ended(result, "handler")

    step(handling.prepare)
    thread.look(lambda _: handling.__enter__())
    try:
        while True:
            try:
                record = next(records)
            except StopIteration:
                return
            except UndecodableRecord as error:
                step(handling.undecodable, error)
            else:
                handle_one(record)
    finally:
        with suppress(ClientClosed):
            thread.look(lambda _: handling.__exit__())
