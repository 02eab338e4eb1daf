"""Builds the operators of a case with our DSL, and runs its events. Operators.java does so with Java's."""

from __future__ import annotations

import random
from itertools import groupby

from barnabas.streams import App, hopping, session, sliding
from tests.interop.streams.oracle import processors
from tests.interop.streams.oracle.functions import Functions, text
from tests.support.streams.tasks import Tasks

JOINS = {"inner": "join", "left": "left_join", "outer": "outer_join"}


def application(case):
    app, built = App("oracle", on_late="skip", on_null="skip"), {}
    for op in case["operators"]:
        built[op["name"]] = _build(app, op, *(built[name] for name in op["inputs"]))
    return app


def run(case):
    """The key, value and timestamp of each output, by topic."""
    with application(case).test() as driver:
        for event in case["events"]:
            if "wait" in event:
                driver.advance(event["wait"] / 1000)
            else:
                driver.send(event["topic"], event["value"], key=event["key"], timestamp=event["timestamp"])
        return {topic: [(one.key, one.value, one.timestamp) for one in driver.read(topic)] for topic in _outputs(case)}


def run_in_batches(case):
    """The same, but records that follow each other in a topic come as one batch, and the tasks restart now and then."""
    tasks, rng = Tasks(application(case)), random.Random(0)
    may_batch = all(op["op"] != "foreign_key_join" for op in case["operators"])  # its answers would come later
    may_restart = all(op.get("timer") != "clock" for op in case["operators"])  # its interval would begin again
    for topic, events in groupby(case["events"], lambda event: event.get("topic")):
        for event in events:
            if topic is None:
                tasks.advance(event["wait"] / 1000)
            else:
                tasks.send(topic, event["value"], key=event["key"], timestamp=event["timestamp"])
            if not may_batch or rng.random() < 0.15:
                tasks.settle()
                if may_restart and rng.random() < (0.5 if may_batch else 0.1):
                    tasks.restart()
        tasks.settle()
    return {topic: tasks.written(topic) for topic in _outputs(case)}


def _outputs(case):
    return [op["name"] for op in case["operators"] if op["op"] == "to"]


def _seconds(op, field):
    return None if op[field] is None else op[field] / 1000


def _build(app, op, one=None, other=None):
    name = op["name"]
    f = Functions(name)
    join = getattr(one, JOINS[op["how"]]) if op["op"].endswith("join") else None
    builders = {
        "stream": lambda: app.stream(name, value=str),
        "table": lambda: app.table(name, value=str, history=_seconds(op, "history")),
        "global_table": lambda: app.global_table(name, value=str),
        "to": lambda: one.to(name, key=str, value=str),
        "filter": lambda: one.filter(f.passes),
        "with_keys": lambda: one.with_key.filter(lambda key, value: key is not None),
        "map": lambda: one.map(f.changed),
        "flat_map": lambda: one.flat_map(f.several),
        "rekey": lambda: one.rekey(f.key),
        "flat_map_items": lambda: one.with_key.flat_map_items(
            lambda _, value: [(f.key(v), v) for v in f.several(value)]
        ),
        "repartition": lambda: one.repartition(name=name),
        "merge": lambda: one.merge(other),
        "branch": lambda: _branch(one, f),
        "to_table": lambda: one.to_table(name=name),
        "table_filter": lambda: one.filter(f.passes),
        "table_map": lambda: one.map(f.changed),
        "to_stream": lambda: one.to_stream(),
        "aggregate": lambda: _aggregate(op, f, one),
        "table_aggregate": lambda: _aggregate_table(op, f, one),
        "cogroup": lambda: _cogroup(op, f, one, other),
        "window_join": lambda: join(
            other,
            f.joined,
            within=(_seconds(op, "before"), _seconds(op, "after")),
            grace=_seconds(op, "grace"),
            name=name,
        ),
        "lookup_join": lambda: join(other, f.joined, grace=_seconds(op, "grace"), name=name),
        "global_join": lambda: join(other, f.joined, on=f.key if op["by_value"] else None, name=name),
        "table_join": lambda: join(other, f.joined, name=name),
        "foreign_key_join": lambda: join(other, f.joined, on=f.key, name=name),
        "process": lambda: one.process(lambda: processors.BY_STORE[op["store"]](op), name=name),
    }
    return builders[op["op"]]()


def _branch(stream, f):
    first, second, rest = stream.branch(lambda value: f.number(value) % 3 == 0, lambda value: f.number(value) % 2 == 0)
    return first.map(lambda value: f.added(value, 0)).merge(second.map(lambda value: f.added(value, 1)), rest)


def _aggregate(op, f, stream):
    grouped, name = _grouped(op, f, stream), op["name"]
    if op["window"] != "none":
        grouped = grouped.window(_windows(op), retention=_seconds(op, "retention"))
    add = f.added_or_none if op["window"] == "none" else f.added
    merge = {"merge": f.merged} if op["window"] == "session" else {}
    aggregations = {
        "count": lambda: grouped.count(name=name),
        "sum": lambda: grouped.sum(f.number, name=name),
        "reduce": lambda: grouped.reduce(f.added, name=name),
        "aggregate": lambda: grouped.aggregate(lambda: "0", add, name=name, **merge),
    }
    return _results(op, aggregations[op["how"]]())


def _aggregate_table(op, f, table):
    grouped, name = table.group_by(f.key), op["name"]
    aggregations = {
        "count": lambda: grouped.count(name=name),
        "sum": lambda: grouped.sum(f.number, name=name),
        "reduce": lambda: grouped.reduce(f.added, f.subtracted, name=name),
        "aggregate": lambda: grouped.aggregate(lambda: "0", f.added, f.subtracted, name=name),
    }
    return aggregations[op["how"]]().map(str)


def _cogroup(op, f, one, other):
    both = _grouped(op, f, one).cogroup(lambda: "0", f.added).cogroup(other.group_by_key(), f.subtracted)
    if op["window"] == "none":
        return _results(op, both.aggregate(name=op["name"]))
    merge = f.merged if op["window"] == "session" else None
    return _results(
        op, both.aggregate_in(_windows(op), merge=merge, retention=_seconds(op, "retention"), name=op["name"])
    )


def _grouped(op, f, stream):
    return stream.group_by(f.key) if op["by_value"] else stream.group_by_key()


def _windows(op):
    size, grace = _seconds(op, "size"), _seconds(op, "grace")
    if op["window"] in ("tumbling", "hopping"):
        return hopping(size, _seconds(op, "advance"), grace=grace)
    return (sliding if op["window"] == "sliding" else session)(size, grace=grace)


def _results(op, table):
    """Without a window, a table of texts. With one, a stream whose values name the window."""
    if op["window"] == "none":
        return table.map(str)
    results = table.final() if op["final"] else table.to_stream()
    return results.with_key.map_items(lambda at, value: (at.key, f"{at.start}..{at.end}={text(value)}"))
