"""librdkafka's share consumers, each in a process of its own, which check every record that they get."""

from __future__ import annotations

import contextlib
import multiprocessing
import time
from array import array
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from multiprocessing.synchronize import Event
from typing import Any, Final

from confluent_kafka import ShareConsumer

from bench.workloads.clients import ClientFailure
from bench.workloads.topics import TIMEOUT, TooSlow

PARTITIONS: Final = 3
VALUES: Final = [b"%03d" % number + b"x" * 97 for number in range(150)]
"""The values of one batch, which has about the 16 KB that Java's producer fills. Every batch is the same."""
_PROCESSES: Final = multiprocessing.get_context("spawn")


def share_consumer(bootstrap: str, group: str, topic: str) -> ShareConsumer:
    """With the client's defaults: a poll returns about 500 records, and accepts those of the poll before."""
    consumer = ShareConsumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 3})
    consumer.subscribe([topic])
    return consumer


class Pool:
    """Consumers of one group that work only when asked. Record number n is offset n // 3 of partition n % 3."""

    def __init__(self, bootstrap: str, group: str, topic: str, size: int) -> None:
        self._working = _PROCESSES.Event()
        self._counts = _PROCESSES.RawArray("q", size)
        self._pipes, self._processes = [], []
        self._checked = 0
        for number in range(size):
            ours, theirs = _PROCESSES.Pipe()
            arguments = (bootstrap, group, topic, self._working, self._counts, number, theirs)
            self._pipes.append(ours)
            self._processes.append(_PROCESSES.Process(target=_work, args=arguments, daemon=True))
            self._processes[-1].start()
            theirs.close()

    @property
    def idle_consumers(self) -> int:
        """The number of consumers that have never had a record."""
        return list(self._counts).count(0)

    def drain(self, count: int, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Return when the consumers have taken this many more records. Call `check` next."""
        self._working.set()
        for pipe in self._pipes:
            pipe.send(None)
        deadline = time.monotonic() + TIMEOUT
        while sum(self._counts) < self._checked + count:
            if time.monotonic() > deadline:
                raise TooSlow(f"the consumers got {sum(self._counts) - self._checked} of {count} records")
            meanwhile()
            time.sleep(0.005)
        self._working.clear()

    def check(self, count: int) -> None:
        """Raises ClientFailure unless each of the records came exactly once, with its own value."""
        seen, total = bytearray(count), 0
        for pipe in self._pipes:
            try:
                numbers, wrong = pipe.recv()
            except EOFError:
                raise ClientFailure("a share consumer has ended") from None
            total += len(numbers)
            if wrong or not all(
                self._checked <= each(numbers) < self._checked + count for each in (min, max) if numbers
            ):
                raise ClientFailure(f"a share consumer got records that it should not: {wrong or 'old ones'}")
            for number in numbers:
                seen[number - self._checked] = 1
        if total != count or 0 in seen:
            raise ClientFailure(f"{total} deliveries for {count} records, of which {seen.count(0)} are missing")
        self._checked += count

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.join()


def _work(bootstrap: str, group: str, topic: str, working: Event, counts: Any, own: int, pipe: Connection) -> None:
    consumer, batch = share_consumer(bootstrap, group, topic), len(VALUES)
    while True:
        pipe.recv()
        numbers, wrong = array("q"), ""
        while working.is_set():
            messages: list[Any] = list(consumer.poll(0.05))
            got = [each.offset() * PARTITIONS + each.partition() for each in messages]
            if [each.value() for each in messages] != [VALUES[number // PARTITIONS % batch] for number in got]:
                wrong = f"other values, or the errors {[each.error() for each in messages if each.error()]}"
            numbers.extend(got)
            counts[own] += len(got)
        failed = [error for error in consumer.commit_sync(TIMEOUT).values() if error is not None]
        pipe.send((numbers, wrong or (str(failed) if failed else "")))


@contextlib.contextmanager
def holding_a_record(bootstrap: str, group: str, topic: str) -> Iterator[Callable[[], None]]:
    """A consumer that has acquired what the topic has, and acknowledges nothing. Yields the function that kills it."""
    has_it = _PROCESSES.Event()
    process = _PROCESSES.Process(target=_hold, args=(bootstrap, group, topic, has_it), daemon=True)
    process.start()
    try:
        if not has_it.wait(TIMEOUT):
            raise TooSlow("a share consumer got no record")
        yield process.kill
    finally:
        process.kill()
        process.join()


def _hold(bootstrap: str, group: str, topic: str, has_it: Event) -> None:
    consumer = share_consumer(bootstrap, group, topic)
    while not list(consumer.poll(1)):
        pass
    has_it.set()
    time.sleep(2 * TIMEOUT)
