"""The steps that keep nothing, formats, and the test driver itself."""

import asyncio
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest
import trio

from barnabas.streams import App, StreamsError, TopologyError, UndecodableInput, Windowed, tumbling


@dataclass
class Order:
    country: str
    amount: int


def test_the_shop_sums_each_minute_by_country():
    app = App("shop", "127.0.0.1:9092")
    spent = (
        app.stream("orders", key=str, value=Order)
        .filter(lambda order: order.amount > 0)
        .group_by(lambda order: order.country)
        .window(tumbling(60, grace=5))
        .sum(lambda order: order.amount, name="spent")
    )
    spent.final().to("spent")
    with app.test() as t:
        for second, country, amount in [(1, "de", 5), (2, "fr", 7), (61, "de", 1), (3, "de", 2), (4, "de", -9)]:
            t.send("orders", Order(country, amount), key="ada", timestamp=second * 1000)
        assert t.read("spent") == []
        t.send("orders", Order("de", 1), key="ada", timestamp=65_000)
        assert t.items("spent") == [(Windowed("de", 0, 60_000), 7), (Windowed("fr", 0, 60_000), 7)]


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        (lambda s: s.filter(lambda v: v > 1), [("b", 2)]),
        (lambda s: s.with_key.filter(lambda k, v: k == "a"), [("a", 1)]),
        (lambda s: s.map(lambda v: -v), [("a", -1), ("b", -2)]),
        (lambda s: s.with_key.map(lambda k, v: k * v), [("a", "a"), ("b", "bb")]),
        (lambda s: s.flat_map(lambda v: (n for n in range(v))), [("a", 0), ("b", 0), ("b", 1)]),
        (lambda s: s.with_key.flat_map(lambda k, v: [k] * (v - 1)), [("b", "b")]),
        (lambda s: s.rekey(str), [("1", 1), ("2", 2)]),
        (lambda s: s.with_key.rekey(lambda k, v: k.upper()).repartition(), [("A", 1), ("B", 2)]),
        (lambda s: s.with_key.map_items(lambda k, v: (str(v), k)), [("1", "a"), ("2", "b")]),
        (lambda s: s.with_key.flat_map_items(lambda k, v: [("x", v)] * v), [("x", 1), ("x", 2), ("x", 2)]),
        (lambda s: s.peek(lambda v: "ignored"), [("a", 1), ("b", 2)]),
        (lambda s: s.merge(s.map(lambda v: -v)), [("a", -1), ("a", 1), ("b", -2), ("b", 2)]),
    ],
)
def test_a_step_keeps_timestamps_and_headers(steps, expected):
    app = App("app")
    steps(app.stream("in", value=int)).to("out")
    with app.test() as t:
        t.send("in", 1, key="a", timestamp=7, headers={"trace": b"x"})
        t.send("in", 2, key="b", timestamp=7, headers={"trace": b"x"})
        records = t.read("out")
    assert [(record.key, record.value) for record in records] == expected
    assert all((record.timestamp, record.headers) == (7, [("trace", b"x")]) for record in records)


def test_a_record_takes_the_first_branch_that_fits_or_else_the_last():
    app = App("app")
    branches = app.stream("in", value=int).branch(lambda v: v > 10, lambda v: v > 5)
    for name, branch in zip(("large", "medium", "rest"), branches, strict=True):
        branch.to(name)
    with app.test() as t:
        for value in (20, 7, 1):
            t.send("in", value)
        assert [t.items(name) for name in ("large", "medium", "rest")] == [[(None, 20)], [(None, 7)], [(None, 1)]]


def test_values_keep_their_format_until_a_step_replaces_them():
    app = App("app")
    lines = app.stream("in", value=str)
    lines.filter(bool).to("same")
    lines.map(str.upper).to("json")
    lines.map(str.upper).to("text", value=str)
    with app.test() as t:
        t.send("in", "hi", key="k")
        written = [t.items(topic, key=bytes, value=bytes) for topic in ("same", "json", "text")]
    assert written == [[(b"k", b"hi")], [(b"k", b'"HI"')], [(b"k", b"HI")]]


def test_the_event_time_can_come_from_the_value():
    app = App("app")
    app.stream("in", value=datetime, timestamp=lambda at: at).to("out")
    with app.test() as t:
        t.send("in", datetime(1970, 1, 1, 0, 1, tzinfo=UTC))
        t.send("in", None, timestamp=5)
        assert [record.timestamp for record in t.read("out")] == [60_000, 5]
        with pytest.raises(UndecodableInput, match=r"offset 2: cannot read the timestamp: .* has no time zone"):
            t.send("in", datetime(1970, 1, 1))


@pytest.mark.parametrize(("loop", "sleep"), [("trio", trio.sleep), ("asyncio", asyncio.sleep)])
def test_the_driver_runs_async_functions(loop, sleep):
    async def double(value):
        await sleep(0)
        return value * 2

    app = App("app")
    app.stream("in").map_async(double).to("out")
    with app.test(loop=loop) as t:
        t.send("in", 2)
        assert t.items("out") == [(None, 4)]


def test_records_get_the_time_of_the_drivers_clock():
    app = App("app")
    app.stream("in").to("out")
    with app.test(now=100) as t:
        t.advance(1.5)
        t.send("in", 1)
        assert t.read("out")[0].timestamp == 101_500


def test_the_driver_names_what_exists():
    app = App("app")
    app.stream("in").group_by_key().count().to("out")
    with app.test() as t:
        for mistake, hint in [
            (lambda: t.send("x", 1), "only in"),
            (lambda: t.read("x"), "only app-dead-letters, out"),
            (lambda: t.store("x"), "only in-count"),
            (lambda: t.counts("x"), "only in, in-count, to-out"),
        ]:
            with pytest.raises(StreamsError, match=hint):
                mistake()


async def _nothing(value):
    return value


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda app, s: s.map(_nothing), "only map_async"),
        (lambda app, s: s.filter(True), "takes a function"),
        (lambda app, s: s.map_async(_nothing, concurrency=0), "from 1 up"),
        (lambda app, s: s.to("no spaces"), "letters, digits"),
        (lambda app, s: app.table("in"), "already reads in"),
        (lambda app, s: s.merge(App("other").stream("in")), "two applications"),
        (lambda app, s: s.merge(app.table("users")), "to_stream"),
        (lambda app, s: s.group_by_key().aggregate(0, max), "lambda: 0"),
        (lambda app, s: s.group_by_key().window(60), "tumbling"),
        (lambda app, s: s.group_by_key().window(tumbling(60), retention=5), "from 60 s"),
        (lambda app, s: tumbling("1m"), "seconds or a timedelta"),
        (lambda app, s: tumbling(0), "from 1 ms"),
        (lambda app, s: App("app", on_late="drop"), "on_late must be"),
        (lambda app, s: App("empty").test(), "reads nothing"),
    ],
)
def test_a_mistake_is_refused_where_it_is_written(mistake, message):
    app = App("app")
    with pytest.raises(TopologyError, match=message):
        mistake(app, app.stream("in"))
