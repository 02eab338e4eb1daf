"""An aggregate that writes once in a commit ends with the same table as one that writes every update."""

import pytest

from barnabas.sql.execution import build
from barnabas.streams import App, StepFailed
from tests.support.sql.session import Session

SOURCES = """
CREATE STREAM sales (shop INT KEY, cents INT) WITH (kafka_topic='in', format='JSON');
CREATE TABLE prices (shop INT PRIMARY KEY, cents INT) WITH (kafka_topic='in', format='JSON');
"""
NESTED = "STRUCT(a := ARRAY[shop * 1.5])"


def run(select, *, per_commit):
    """The records of one commit, and the names of all that has state."""
    build(Session(SOURCES).plan(f"CREATE TABLE out AS SELECT {select};").query, app := App("q"), per_commit=per_commit)
    driver, topology = app.test(), app.topology()
    for number in range(8):
        driver.send("in", b'{"cents": %d}' % (number % 3), key=b"%d" % (number % 2), timestamp=number * 400)
    return driver.items("OUT", key=bytes, value=bytes), [*topology.stores, *topology.repartitions]


@pytest.mark.parametrize(
    "select",
    [
        "shop, SUM(cents) FROM sales WHERE cents > 0 GROUP BY shop",
        "cents, COUNT(*) FROM prices GROUP BY cents",
        "shop, SUM(cents) FROM sales WINDOW TUMBLING (SIZE 2 SECONDS) GROUP BY shop",
        "shop, WINDOWEND AS e, COLLECT_LIST(cents) FROM sales WINDOW SESSION (1 SECOND) GROUP BY shop",
        f"{NESTED}, MAX(cents) FROM sales WINDOW HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND) GROUP BY {NESTED}",
        f"{NESTED}, COUNT(*) FROM sales WINDOW TUMBLING (SIZE 2 SECONDS) GROUP BY {NESTED}",
    ],
)
def test_each_key_gets_only_its_latest_update(select):
    (every, state), (latest, same_state) = run(select, per_commit=False), run(select, per_commit=True)
    assert sorted(latest) == sorted(dict(every).items())
    assert len(latest) < len(every)
    assert same_state == state


@pytest.mark.parametrize(
    "select",
    [
        "shop, COUNT(*) FROM sales GROUP BY shop HAVING COUNT(*) = 2",
        "shop, COUNT(*) FROM sales WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY shop EMIT FINAL",
    ],
)
def test_having_and_final_results_lose_no_update(select):
    records, _ = run(select, per_commit=True)
    assert len(records) == 4
    assert records == run(select, per_commit=False)[0]


@pytest.mark.parametrize("window", ["", "WINDOW TUMBLING (SIZE 1 MINUTE)"])
def test_a_failure_after_the_aggregate_names_its_record(window):
    with pytest.raises(StepFailed, match="division by zero") as failure:
        run(f"shop, 1 / (COUNT(*) - 2) FROM sales {window} GROUP BY shop", per_commit=True)
    assert failure.value.offset == 2
