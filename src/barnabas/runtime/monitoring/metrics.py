"""Counters and gauges of a process, and their output for Prometheus.

Hot paths only add to plain integers (`ApiStatistics`, `ServerStatistics`, and a broker's own). When `/metrics` is
requested, the functions given to `Metrics` make the text. Nothing is registered globally, so one process can have
several nodes.
"""

from __future__ import annotations

import os
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from hashlib import blake2s
from importlib import import_module
from itertools import accumulate
from typing import TYPE_CHECKING, Final, TypeAlias, TypeVar

from barnabas.compiled import compiled
from barnabas.net.portions import in_portions
from barnabas.runtime.environment import in_thread

if TYPE_CHECKING:
    from prometheus_client.metrics_core import Metric

LATENCY_BOUNDS: Final = (
    0.0001,
    0.00025,
    0.0005,
    0.001,
    0.0025,
    0.005,
    0.01,
    0.025,
    0.05,
    0.1,
    0.25,
    0.5,
    1.0,
    2.5,
    10.0,
)
"""Upper bounds of latency buckets, in seconds."""
_USUAL_LENGTH: Final = 100
_LINES_AT_ONCE: Final = 1000

T = TypeVar("T")


@compiled
class Histogram:
    """Counts of durations in the buckets of `LATENCY_BOUNDS`. `observe` costs a fraction of a microsecond."""

    __slots__ = ("buckets", "total")

    def __init__(self) -> None:
        self.buckets: Final = [0] * (len(LATENCY_BOUNDS) + 1)
        self.total = 0.0

    @compiled
    def observe(self, seconds: float) -> None:
        self.buckets[bisect_left(LATENCY_BOUNDS, seconds)] += 1
        self.total += seconds

    @property
    def count(self) -> int:
        return sum(self.buckets)


@compiled
class ApiStatistics:
    """The counts of one API: answered requests by latency in seconds. Latency runs from the frame's arrival until the
    reply is passed on.
    """

    __slots__ = ("bytes_in", "bytes_out", "latency")

    def __init__(self) -> None:
        self.latency: Final = Histogram()
        self.bytes_in = 0
        self.bytes_out = 0


class ServerStatistics:
    """Counts of a process's connections."""

    __slots__ = (
        "accept_failures",
        "accepted",
        "closed_for_cause",
        "handler_failures",
        "open",
        "out_of_memory",
        "refused",
    )

    def __init__(self) -> None:
        self.accepted = 0
        self.open = 0
        self.refused = 0
        """Connections closed at once because of max.connections.per.ip or a failed TLS handshake."""
        self.accept_failures = 0
        """Connections that could not be accepted, usually because the process has too many files open."""
        self.closed_for_cause = 0
        """Connections closed because of what the client sent or did."""
        self.handler_failures = 0
        """Exceptions that escaped from a handler. Each is a bug."""
        self.out_of_memory = 0
        """Connections closed because there was no memory for a request or its response."""


Reading: TypeAlias = float | Mapping[tuple[str, ...], float]
"""A metric's value, or its values by label values."""
Lines: TypeAlias = dict[str, list[str]]
"""Finished lines of Prometheus' text, by the name of their metric."""


class Metrics:
    """The page `/metrics`.

    The values are read when the page is requested. Otherwise a metric costs nothing.
    """

    def __init__(self) -> None:
        self._sources: list[Callable[[], Iterable[Metric | None]]] = []
        self._readings: dict[str, Callable[[], Reading]] = {}
        self._writers: list[Callable[[Lines], Iterable[None]]] = []
        self.private_labels: Sequence[str] = ()
        """Pages have aliases for their values. The series stay, so that alerts work without a login."""
        self.alias_key = b""
        """Secret, so that nobody can test a guess. Without one, the first page makes one."""

    def gauge(self, name: str, text: str, read: Callable[[], Reading], labels: Sequence[str] = ()) -> None:
        """A value that goes up and down. With labels, `read` returns the values by tuples of label values."""
        self._readings[name] = read
        self._sources.append(lambda: [_family("gauge", name, text, read(), labels)])

    def counter(self, name: str, text: str, read: Callable[[], Reading], labels: Sequence[str] = ()) -> None:
        """A value that only goes up; `_total` is appended to its name."""
        self._readings[name] = read
        self._sources.append(lambda: [_family("counter", name, text, read(), labels)])

    def histogram(
        self, name: str, text: str, read: Callable[[], Mapping[tuple[str, ...], Histogram]], labels: Sequence[str] = ()
    ) -> None:
        """Durations in seconds, by tuples of label values; {(): histogram} without labels."""
        self._sources.append(lambda: [_histogram_family(name, text, read(), labels)])

    def add(self, read: Callable[[], Iterable[Metric | None]]) -> None:
        """Metrics that are known only when the page is requested (`family_of`).

        `read` may be a generator. Other tasks may then run after each metric, and after each None.
        """
        self._sources.append(read)

    def add_lines(self, write: Callable[[Lines], Iterable[None]]) -> None:
        """Metrics that write their own text. They get no aliases, and no labels from `include`.

        `write` is a generator. Other tasks may run at each yield.
        """
        self._writers.append(write)

    def value(self, name: str) -> float:
        """The current value of a gauge or counter, summed over its labels."""
        reading = self._readings[name]()
        return sum(reading.values()) if isinstance(reading, Mapping) else reading

    def include(self, other: Metrics, **labels: str) -> None:
        """Also show the metrics of another part of the process, with these labels."""
        self._sources.append(lambda: (family and _labelled(family, labels) for family in other._read()))
        self._writers.append(other._write)

    def _write(self, lines: Lines) -> Iterator[None]:
        for write in self._writers:
            yield from write(lines)

    def _written(self) -> Iterator[bytes]:
        """The text of `add_lines`, in pieces that each take little time."""
        lines: Lines = {}
        for _ in self._write(lines):
            yield b""
        for of_metric in lines.values():
            for start in range(0, len(of_metric), _LINES_AT_ONCE):
                yield "".join(of_metric[start : start + _LINES_AT_ONCE]).encode()
            of_metric.clear()

    def _read(self) -> Iterator[Metric | None]:
        for source in self._sources:
            yield from source()

    def _read_with_aliases(self) -> Iterator[Metric | None]:
        for family in self._read():
            if family is not None and self.private_labels:
                family.samples = [each._replace(labels=self._aliased(each.labels)) for each in family.samples]
            yield family

    def _aliased(self, labels: dict[str, str]) -> dict[str, str]:
        key = self.alias_key = self.alias_key or os.urandom(32)
        private = {name: labels[name].encode() for name in self.private_labels if name in labels}
        return labels | {name: f"alias-{blake2s(key + it, digest_size=8).hexdigest()}" for name, it in private.items()}

    def render(self) -> bytes:
        """The page, in Prometheus' text format, UTF-8."""
        return _text(filter(None, self._read_with_aliases())) + b"".join(self._written())

    async def page(self, *, with_names: bool = False) -> bytes:
        """Like `render`, but yields to other tasks, because a page with many topics is a lot of work."""
        await in_thread(partial(import_module, "prometheus_client"))  # the first time, this takes a tenth of a second
        read = in_portions(self._read() if with_names else self._read_with_aliases())
        text = await in_thread(partial(_text, [family async for family in read if family is not None]))
        return b"".join([text, *[piece async for piece in in_portions(self._written()) if piece]])


def _text(families: Iterable[Metric]) -> bytes:
    from prometheus_client import (  # noqa: PLC0415 - saves 40 ms at start
        CollectorRegistry,
        ProcessCollector,
        generate_latest,
    )

    registry = CollectorRegistry(auto_describe=False)
    registry.register(_Collected(families))
    ProcessCollector(registry=registry)
    return generate_latest(registry)


class _Collected:
    """Passes all families to prometheus-client."""

    def __init__(self, families: Iterable[Metric]) -> None:
        self._families = families

    def describe(self) -> Iterable[Metric]:
        return ()

    def collect(self) -> Iterable[Metric]:
        """Families by name. Each may appear on the page only once."""
        found: dict[str, Metric] = {}
        for family in self._families:
            if (known := found.setdefault(family.name, family)) is not family:
                known.samples += family.samples
        return found.values()


def that_fit(items: Iterable[T], most: int, length: Callable[[T], int]) -> Iterator[T]:
    """The items that fit on a page. There is room for `most` items whose names average 100 characters.

    `length` returns the length of an item's name.
    """
    room = most * _USUAL_LENGTH
    for item in items:
        if length(item) <= room:
            room -= length(item)
            yield item


def family_of(kind: str, name: str, text: str, samples: Iterable[tuple[dict[str, str], float]]) -> Metric:
    """A gauge or counter from labels and values. The labels may differ from sample to sample."""
    from prometheus_client.metrics_core import Metric  # noqa: PLC0415 - saves 40 ms at start

    family = Metric(name, text, kind)
    full_name = f"{name}_total" if kind == "counter" else name
    for labels, value in samples:
        family.add_sample(full_name, labels, value)
    return family


def _labelled(family: Metric, labels: Mapping[str, str]) -> Metric:
    family.samples = [sample._replace(labels={**sample.labels, **labels}) for sample in family.samples]
    return family


def _family(kind: str, name: str, text: str, reading: Reading, labels: Sequence[str]) -> Metric:
    from prometheus_client.metrics_core import (  # noqa: PLC0415 - saves 40 ms at start
        CounterMetricFamily,
        GaugeMetricFamily,
    )

    family = (GaugeMetricFamily if kind == "gauge" else CounterMetricFamily)(name, text, labels=labels)
    for values, value in (reading if isinstance(reading, Mapping) else {(): reading}).items():
        family.add_metric(values, value)
    return family


def _histogram_family(
    name: str, text: str, histograms: Mapping[tuple[str, ...], Histogram], labels: Sequence[str]
) -> Metric:
    from prometheus_client.metrics_core import HistogramMetricFamily  # noqa: PLC0415 - saves 40 ms at start

    family = HistogramMetricFamily(name, text, labels=labels)
    bounds = [str(bound) for bound in LATENCY_BOUNDS] + ["+Inf"]
    for values, histogram in histograms.items():
        counts = list(zip(bounds, accumulate(histogram.buckets), strict=True))
        family.add_metric(values, counts, histogram.total)
    return family
