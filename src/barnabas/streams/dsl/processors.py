"""Adds a user's processor and its stores. `Stream` has the typed method."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from inspect import isgeneratorfunction
from typing import Any

from barnabas.streams.dsl.flow import Flow, plain
from barnabas.streams.errors import TopologyError
from barnabas.streams.processors.processor import Processor
from barnabas.streams.processors.step import RunProcessor, stores_of


def processed(stream: Flow, make: Callable[[], Any], keeps_keys: bool, name: str | None) -> Flow:
    """One instance is made here, only to see which stores it declares."""
    if isinstance(make, Processor):
        raise TopologyError(f"each task needs its own processor: pass {type(make).__name__} itself, or a lambda")
    sample = plain(make, "process")()
    if not isinstance(sample, Processor):
        raise TopologyError(f"process takes a subclass of Processor, or a function that makes one, not {sample!r}")
    if isgeneratorfunction(plain(sample.process, "process")):
        raise TopologyError(f"{type(sample).__name__}.process must call self.forward(key, value), and not yield")
    plain(sample.start, "process")
    plain(sample.close, "process")

    graph, stores = stream.graph, list(stores_of(sample).values())
    for store in stores:
        graph.add_store(store.spec, is_shared=store.is_shared)
    names = [store.spec.name for store in stores]
    if names:
        stream = stream.by_key(stream.named(name, names[0]))
    node = graph.add(
        "process",
        [stream.node],
        partial(RunProcessor, make=make, keeps_keys=keeps_keys),
        name=stream.named(name, "process"),
        writes=names,
        follows_stream_time=True,
    )
    node.needs_order = "time"
    return (
        stream.but(node=node, value=None)
        if keeps_keys
        else stream.but(node=node, key=None, value=None, is_rekeyed=True)
    )
