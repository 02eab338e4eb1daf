"""Clusters that the tests of a session share. Each test gets one as if it were new.

A cluster is started for the first test that asks for its shape: brokers, encryption, settings. It is reset after each
test. If a test did something that cannot be undone, its cluster is stopped, and the next test gets a new one. The same
happens if it left a consumer running, which would rejoin its group and take the next test's records. All clusters
share one schema registry.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from types import TracebackType
from typing import Any, Final, NamedTuple

from barnabas.testing.arguments import Topics, at_least_one, settings_text
from barnabas.testing.errors import NotRestored
from barnabas.testing.registry import LastingRegistry
from barnabas.testing.running import Kafka, running_kafka

_log: Final = logging.getLogger(__name__)


class Shape(NamedTuple):
    """The arguments in which tests must agree to share a cluster."""

    brokers: int
    secure: bool
    settings: frozenset[tuple[str, str]]
    tiered: bool = False


class SharedClusters:
    """As a context manager it stops them all at the end."""

    def __init__(self, warn: Callable[[str], object] = _log.warning) -> None:
        """`warn` is told why a cluster is replaced."""
        self._warn: Final = warn
        self._running: Final[dict[Shape, tuple[Kafka, ExitStack]]] = {}
        self._stack: Final = ExitStack()
        self.registry: Final = self._stack.enter_context(closing(LastingRegistry()))

    def __enter__(self) -> SharedClusters:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        self._stack.close()

    @property
    def bootstrap(self) -> str:
        """The address of the cluster for tests that ask for no other shape."""
        return self._of(Shape(1, False, frozenset()))[0].bootstrap

    def _of(self, shape: Shape) -> tuple[Kafka, ExitStack]:
        if shape not in self._running:
            at_least_one(brokers=shape.brokers)
            stop = self._stack.enter_context(ExitStack())
            started = running_kafka(
                topics=(),
                brokers=shape.brokers,
                secure=shape.secure,
                overrides=dict(shape.settings),
                directory=None,
                kafka_version=None,
                tiered=shape.tiered,
                registry=self.registry,
            )
            self._running[shape] = stop.enter_context(started), stop
        return self._running[shape]

    @contextmanager
    def fresh(
        self,
        topics: Topics | None = None,
        brokers: int = 1,
        secure: bool = False,
        settings: Mapping[str, Any] | None = None,
        kafka_version: str | float | None = None,
        *,
        tiered: bool = False,
        queues: Topics | None = None,
    ) -> Iterator[Kafka]:
        """A cluster of this shape, with these topics and queues, and nothing else."""
        shape = Shape(brokers, secure, frozenset(settings_text(settings).items()), tiered)
        running, stop = self._of(shape)
        try:
            running.create_topics(topics)
            running.create_queues(queues)
            if kafka_version is not None:
                running.pretend(kafka_version)
            yield running
        finally:
            try:
                running._stop_services()  # a Connect worker has consumers of its own
                if (why := running._own.open_consumers()) is not None:
                    raise NotRestored(why)
                running.reset()
            except BaseException as error:
                del self._running[shape]
                self.registry.reset()
                stop.close()
                if not isinstance(error, NotRestored):
                    raise
                self._warn(f"{error}, so the next test gets a new cluster with another address")
