"""The defaults on a cluster, also with state from the previous release."""

from functools import partial

import pytest

from barnabas import streams
from barnabas.client import NewTopic
from tests.simulation.streams import defaults
from tests.simulation.streams.defaults import LETTERS, finals, policy_of, run, send, stop, written
from tests.simulation.streams.script import story
from tests.simulation.streams.test_two_releases import simulated_clock  # noqa: F401 - a fixture
from tests.support.releases.previous_release import PREVIOUS_COMMIT, before


@pytest.mark.parametrize(
    "name",
    [
        "disorder_counts_and_a_late_record_is_kept",
        "none_is_one_group_whichever_partition_has_its_records",
        "only_tombstones_delete_windows",
        "a_late_order_is_not_called_unpaid",
    ],
)
def test_story(name):
    getattr(defaults, name)()


def _program(library, bootstrap):
    app = library.App("shop", bootstrap, quiet_after=1)
    stream = app.stream("in")
    stream.group_by_key().window(library.tumbling(60), retention=60).count(name="minutes").final().to("out")
    stream.group_by_key().window(library.session(5)).count(name="visits").final().to("visits")
    stream.left_join(app.stream("paid"), lambda *pair: pair, within=5).to("pairs")
    app.table("rows").group_by(lambda row: "odd" if row % 2 else None).count().to("counts")
    return app


@story
async def test_the_same_program_goes_on_with_the_state_of_the_previous_release(shop):
    async def values(topic):
        return [it.value for it in await written(shop, topic)]

    await shop.admin.create_topics(
        [NewTopic("paid", 2), *(NewTopic(name, 1) for name in ("rows", "visits", "pairs", "counts"))]
    )
    host = await run(shop, partial(_program, before(PREVIOUS_COMMIT, "streams")), 4)
    await send(shop, (b"a", 1), (b"a", 50), (b"a", 61))
    await send(shop, (b"old", 2), topic="rows")
    await stop(host)
    assert (await finals(shop), await values("pairs")) == ([("a", 0, 2)], [b"[1,null]", b"[50,null]"])
    assert await policy_of(shop, "shop-minutes-changelog") == "compact,delete"

    await run(shop, partial(_program, streams), 4)
    assert await policy_of(shop, "shop-minutes-changelog") == "compact"
    await send(shop, (b"a", 51), topic="paid")  # within the new grace, but its partner's result has left
    await send(shop, (b"a", 49), (b"a", 62), (b"a", 500))
    await send(shop, (b"new", 4), (b"old", 3), topic="rows")
    assert await finals(shop) == [("a", 0, 2), ("a", 60, 2)]
    assert await values("visits") == [b"1", b"1", b"2"]
    assert await values("pairs") == [b"[1,null]", b"[50,null]", b"[49,51]", b"[61,null]", b"[62,null]"]
    assert await values("counts") == [b"1"]
    assert (await values(LETTERS))[:3] == [b"51", b"49", b"49"]
    assert len(await values(LETTERS)) == 5
