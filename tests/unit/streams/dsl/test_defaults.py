"""Without any option, no record is lost: it counts, or it is a dead letter."""

from dataclasses import dataclass
from operator import add
from uuid import UUID

import pytest

from barnabas.streams import App, NullRecord, TopologyError, Windowed, hopping, session, sliding, tumbling
from barnabas.streams.serdes import TEXT, Serde

LETTERS = "shop-dead-letters"
KINDS = [tumbling(10), hopping(10, every=5), sliding(10), session(10)]
HOUR = 3_600_000


def values(t, topic):
    return [value for _, value in t.items(topic)]


@pytest.mark.parametrize("windows", KINDS, ids=str)
@pytest.mark.parametrize("regroups", [False, True])
def test_a_window_waits_a_minute_and_later_records_are_dead_letters(windows, regroups):
    app = App("shop")
    stream = app.stream("in")
    groups = stream.with_key.group_by(lambda key, _: key) if regroups else stream.group_by_key()
    groups.window(windows).count(name="seen").final().to("out")
    with app.test() as t:
        t.send("in", 1, key="b", timestamp=HOUR + 60_000)
        t.send("in", 2, key="a", timestamp=HOUR)
        assert t.items("out") == t.items(LETTERS) == []
        t.send("in", 3, key="b", timestamp=HOUR + 81_000)
        assert {(window.key, count) for window, count in t.items("out")} == {("a", 1)}
        t.send("in", 4, key="a", timestamp=HOUR)
        assert t.items(LETTERS) == [(b"a", b"4")]
        assert (t.counts("seen").late, t.counts("seen").dead_letters) == (1, 1)


def test_a_given_grace_and_a_given_policy_hold():
    app = App("shop", on_late="skip")
    app.stream("in").group_by_key().window(tumbling(10, grace=0)).count(name="seen").to("out")
    with app.test() as t:
        for time in (10_000, 9999):
            t.send("in", 1, key="a", timestamp=time)
        assert (t.counts("seen").late, t.counts("seen").dead_letters) == (1, 0)


def test_a_retention_need_not_cover_a_grace_that_nobody_gave():
    app = App("shop")
    groups = app.stream("in").group_by_key()
    groups.window(tumbling(10), retention=10).count().to("out")
    with pytest.raises(TopologyError, match="retention must be from 11 s"):
        groups.window(tumbling(10, grace=1), retention=10)
    with app.test() as t:
        for time in (0, 60_000, 1):
            t.send("in", 1, key="a", timestamp=time)
        assert values(t, "out") == [1, 1, 2]


def test_a_record_from_the_future_is_a_dead_letter():
    app = App("shop", max_ahead=60)
    app.stream("in").group_by_key().window(tumbling(10)).count().to("out")
    with app.test() as t:
        t.send("in", 1, key="a", timestamp=HOUR)
        assert (t.items("out"), t.items(LETTERS)) == ([], [(b"a", b"1")])


def _orders_and_payments():
    app = App("shop")
    app.stream("orders").left_join(app.stream("payments"), lambda *pair: list(pair), within=10).to("out")
    return app


def test_a_join_waits_a_minute_for_a_partner():
    with _orders_and_payments().test() as t:
        t.send("orders", "order", key="a", timestamp=HOUR)
        t.send("payments", "other", key="b", timestamp=HOUR + 65_000)
        t.send("payments", "paid", key="a", timestamp=HOUR + 5000)
        assert (values(t, "out"), t.items(LETTERS)) == ([["order", "paid"]], [])


def test_a_late_order_is_not_called_unpaid():
    with _orders_and_payments().test() as t:
        t.send("payments", "paid", key="a", timestamp=0)
        t.send("payments", "other", key="b", timestamp=HOUR)
        t.send("orders", "order", key="a", timestamp=0)
        assert (values(t, "out"), values(t, LETTERS)) == ([], [b'"order"'])


def test_no_pair_follows_a_result_without_a_partner():
    with _orders_and_payments().test() as t:
        t.send("orders", "first", key="a", timestamp=HOUR)
        t.send("orders", "second", key="a", timestamp=HOUR + 15_000)
        t.send("payments", "other", key="b", timestamp=HOUR + 71_000)
        t.send("payments", "paid", key="a", timestamp=HOUR + 9000)
        assert (values(t, "out"), values(t, LETTERS)) == ([["first", None], ["second", "paid"]], [b'"paid"'])


@dataclass(frozen=True)
class Code:
    text: str


KEYS = [
    (str, ""),
    (bytes, b""),
    (bytes, b"\xff\xc0"),
    (int, 0),
    (float, 0.0),
    (UUID, UUID(int=0)),
    (Code, Code("")),
    (Serde("own", str.encode, bytes.decode), "None"),
]


@pytest.mark.parametrize(("declared", "key"), KEYS, ids=repr)
@pytest.mark.parametrize("windows", [None, *KINDS], ids=str)
def test_none_is_a_key_of_its_own_in_every_format(declared, key, windows):
    app = App("shop")
    groups = app.stream("in", key=declared).group_by_key()
    found = []
    for name, aggregate in (("sum", lambda it: it.sum(int)), ("reduce", lambda it: it.reduce(add))):
        results = aggregate(groups).per_commit() if windows is None else aggregate(groups.window(windows)).final()
        results.with_key.peek(lambda at, total: found.append((at.key if windows else at, total))).to(name)
    with app.test() as t:
        for its_key, amount in ((None, 1), (key, 10), (None, 2)):
            t.send("in", amount, key=its_key, timestamp=HOUR)
        if windows:
            t.send("in", 0, key=key, timestamp=2 * HOUR)
        assert t.items(LETTERS) == []
        assert set(found) == {(None, 3), (key, 10)}


@pytest.mark.parametrize("name", [None, "shared"])
def test_a_function_may_give_none_as_the_group(name):
    app = App("shop")
    groups = app.stream("in").group_by(lambda order: order["coupon"], name=name)
    groups.count().to("counts")
    groups.window(tumbling(10)).count(name="windows").to("windows")
    groups.cogroup(int, lambda total, _: total + 1).aggregate(name="both").to("both")
    with app.test() as t:
        for coupon in (None, "", None):
            t.send("in", {"coupon": coupon})
        assert t.items("counts") == t.items("both") == [(None, 1), ("", 1), (None, 2)]
        assert t.items("windows")[-1] == (Windowed(None, 0, 10_000), 2)
        assert t.store("in-count").get(None) == 2


def test_a_row_of_a_table_joins_and_leaves_the_group_none():
    app = App("shop")
    app.table("users").group_by(lambda user: user["land"]).count().to("out")
    with app.test() as t:
        for user in ({"land": None}, {"land": None}, {"land": "NO"}, {"land": None}, None):
            t.send("users", user, key="ada")
        assert t.items("out") == [(None, 1), (None, 1), (None, 0), ("NO", 1), ("NO", 0), (None, 1), (None, 0)]


def test_the_group_none_is_a_row_for_later_steps():
    app = App("shop")
    groups, names = app.stream("in", key=str).group_by_key(), app.table("names")
    counts, sums = groups.count(), groups.sum(int)
    counts.join(sums, lambda *pair: list(pair)).to("both")
    counts.left_join(names, lambda *pair: list(pair)).to("named")
    counts.left_join(names, lambda *pair: list(pair), on=str, name="foreign").to("foreign")
    names.join(counts, lambda *pair: list(pair), on=str, name="back").to("back")
    counts.to_stream().to_table(name="copy").to("copy")
    with app.test() as t:
        t.send("names", "one", key="1")
        t.send("in", 5)
        assert t.items("both") == [(None, [1, 5])]
        assert t.items("named") == [(None, [1, None])]
        assert t.items("foreign") == [(None, [1, "one"])]
        assert t.items("copy") == [(None, 1)]
        assert t.items("back") == t.items(LETTERS) == []


def test_a_record_that_a_table_has_no_key_for_is_a_dead_letter():
    app = App("shop")
    app.stream("in").join(app.table("names"), add).to("out")
    with app.test() as t:
        t.send("names", "Ada")
        t.send("in", "no partner, as in SQL")
        t.send("in", None, key="a tombstone")
        assert (t.items("out"), t.items(LETTERS)) == ([], [(None, b'"Ada"')])
        assert t.counts("in-join-names").null == 2


def test_a_given_policy_for_nulls_also_takes_the_key_none():
    app = App("shop", on_null="stop")
    app.stream("in", key=TEXT).group_by_key().count().to("out")
    with app.test() as t, pytest.raises(NullRecord, match="no key"):
        t.send("in", 1)
