"""Clusters that the tests of a session share. Each test gets one as if it were new.

A cluster is started for the first test that asks for its shape: brokers, encryption, settings. After each test, all
topics, groups and transactions are deleted, stopped nodes are restarted, and injected failures are cleared.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from types import TracebackType
from typing import TYPE_CHECKING, Final, NamedTuple

from barnabas.testing import kafka

if TYPE_CHECKING:
    from barnabas.testing.running import Kafka


class Shape(NamedTuple):
    """The arguments in which tests must agree to share a cluster."""

    brokers: int
    secure: bool
    settings: frozenset[tuple[str, str]]


class SharedClusters:
    """See the module's text. As a context manager it stops them all at the end."""

    def __init__(self) -> None:
        self._running: Final[dict[Shape, Kafka]] = {}
        self._stack: Final = ExitStack()

    def __enter__(self) -> SharedClusters:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        self._stack.close()

    @contextmanager
    def fresh(
        self,
        *,
        topics: Mapping[str, int] | None = None,
        brokers: int = 1,
        secure: bool = False,
        settings: Mapping[str, str] | None = None,
        kafka_version: str | None = None,
    ) -> Iterator[Kafka]:
        """A cluster of this shape, with these topics and nothing else."""
        shape = Shape(brokers, secure, frozenset((settings or {}).items()))
        running = self._running.get(shape)
        if running is None:
            started = kafka(brokers=brokers, secure=secure, overrides=dict(settings or {}))
            running = self._running[shape] = self._stack.enter_context(started)
        try:
            for name, partitions in (topics or {}).items():
                running.create_topic(name, partitions)
            if kafka_version is not None:
                running.pretend(kafka_version)
            yield running
        finally:
            try:
                running.reset()
            except BaseException:
                del self._running[shape]  # the next test gets a new one
                raise
