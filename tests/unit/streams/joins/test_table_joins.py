"""Two tables, by key and by foreign key. Whatever the order of work, they end as a relational join would."""

import random

import pytest

from barnabas.streams import App
from tests.support.streams.tasks import Tasks


def pair(left, right):
    return [left, right]


def latest(tasks, topic):
    rows = {key: value for key, value, _ in tasks.written(topic)}
    return {key: value for key, value in rows.items() if value is not None}


def churn(tasks, rng, draw):
    """Send random updates while the tasks fall behind and restart. Returns the tables' last rows."""
    tables = {topic: {} for topic in draw}
    for timestamp in range(60):
        topic = rng.choice(list(draw))
        key, value = draw[topic]()
        tables[topic][key] = None if rng.random() < 0.25 else value
        tasks.send(topic, tables[topic][key], key=key, timestamp=timestamp)
        while (places := tasks.unread()) and rng.random() < 0.6:
            tasks.read(rng.choice(places), rng.randint(1, 3))
        if rng.random() < 0.05:
            tasks.restart()
    tasks.settle(rng)
    return [{key: value for key, value in rows.items() if value is not None} for rows in tables.values()]


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.parametrize("kind", ["join", "left_join"])
def test_a_foreign_key_join_ends_right_however_its_responses_race(kind):
    for seed in range(60):
        rng, app = random.Random(seed), App("app")
        getattr(app.table("left"), kind)(app.table("right", key=int), pair, on=lambda row: row["to"]).to("out")
        tasks = Tasks(app, {"left": 2, "right": 3})
        draw = {
            "left": lambda rng=rng: (rng.choice("abc"), {"to": rng.choice([0, 1, 2, 3, None]), "n": rng.randrange(9)}),
            "right": lambda rng=rng: (rng.randrange(3), rng.randrange(100)),
        }
        left, right = churn(tasks, rng, draw)
        expected = {
            key: [row, right.get(row["to"])] for key, row in left.items() if kind != "join" or row["to"] in right
        }
        assert latest(tasks, "out") == expected, seed


@pytest.mark.parametrize("kind", ["join", "left_join", "outer_join"])
@pytest.mark.parametrize("counts_are_left", [True, False])
def test_an_aggregate_meets_a_table_whose_keys_have_another_format(kind, counts_are_left):
    for seed in range(5):
        rng, app = random.Random(seed), App("app")
        sides = [app.table("members").group_by(int).count(name="counts").filter(bool), app.table("clubs", key=int)]
        left, right = sides if counts_are_left else reversed(sides)
        getattr(left, kind)(right, pair).to("out", key=int)
        tasks = Tasks(app, {"members": 2, "clubs": 5})
        draw = {
            "members": lambda rng=rng: (rng.choice("abcdefgh"), rng.randrange(8)),
            "clubs": lambda rng=rng: (rng.randrange(8), "club"),
        }
        members, clubs = churn(tasks, rng, draw)
        counts = {club: list(members.values()).count(club) for club in members.values()}
        left, right = (counts, clubs) if counts_are_left else (clubs, counts)
        keys = {"join": left.keys() & right, "left_join": left, "outer_join": left | right}[kind]
        assert latest(tasks, "out") == {key: [left.get(key), right.get(key)] for key in keys}, seed


def test_an_aggregate_of_a_joined_table_retracts_the_old_result():
    app = App("app")
    joined = app.table("amounts").join(app.table("countries"), pair)
    joined.group_by(lambda row: row[1]).sum(lambda row: row[0]).to("out")
    with app.test() as t:
        t.send("amounts", 5, key="ada")
        t.send("countries", "de", key="ada")
        t.send("countries", "fr", key="ada")
        t.send("amounts", None, key="ada")
        assert t.items("out") == [("de", 5), ("de", 0), ("fr", 5), ("fr", 0)]


@pytest.mark.parametrize("on", [None, lambda value: "a"])
def test_an_old_version_does_not_change_a_joined_table(on):
    app = App("app")
    app.table("left", history=60).join(app.table("right", history=60), pair, on=on).to("out")
    with app.test() as t:
        for topic, value, timestamp in [("right", "r", 5), ("left", "l", 6), ("left", "old", 1), ("right", "old", 1)]:
            t.send(topic, value, key="a", timestamp=timestamp)
        assert t.items("out") == [("a", ["l", "r"])]
