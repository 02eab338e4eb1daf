"""Groups whose lag is not the difference of two offsets, on Barnabas or on Apache Kafka."""

from __future__ import annotations

import json
from contextlib import contextmanager

from barnabas.client.blocking import Producer
from tests.support.cli.command_harness import run_here
from tests.support.client.suite import unique
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.waiting import eventually


def topic_with_markers(scenes):
    """Offsets 0 and 2 are committed records, 4 is an aborted one, and 1, 3 and 5 are markers."""
    topic = scenes.topic("paid", on=[None], records=0)
    with Producer(scenes.bootstrap, transactional_id=topic, **scenes.security) as producer:
        for end in (producer.commit_transaction, producer.commit_transaction, producer.abort_transaction):
            producer.begin_transaction()
            producer.send(topic, b"1")
            producer.flush()
            end()
    eventually(lambda: scenes.admin.list_offsets({(topic, 0): "latest"})[topic, 0].offset == 6, "the last marker")
    return topic


@contextmanager
def groups_with_lags(scenes):
    """Gives the right lag of each group."""
    paid, trimmed = topic_with_markers(scenes), scenes.topic("trimmed")
    scenes.admin.delete_records({(trimmed, 0): 4, (trimmed, 1): 3})
    done, midway, half, overtaken, stuck = map(unique, ("done", "midway", "half", "overtaken", "stuck"))
    scenes.commit(done, paid, 3)
    scenes.commit(midway, paid, 1)
    scenes.commit(half, trimmed, 10)
    scenes.commit(overtaken, trimmed, 1, 10)
    with scenes.member(stuck, trimmed):
        yield {done: 0, midway: 1, half: 7, overtaken: 6, stuck: 13}
    scenes.admin.delete_topics([paid, trimmed])


def check_lags(bootstrap, lags):
    def told(*words):
        return json.loads(run_here(*words, "--json", "--bootstrap", bootstrap).stdout)

    assert {group: told("group", "lag", group)["total"] for group in lags} == lags
    assert {row["name"]: row["lag"] for row in told("top", "--interval", "0")["groups"] if row["name"] in lags} == lags
    with running_console(bootstrap) as url, Browser(url) as console:
        for group, lag in lags.items():
            [row] = console.until("/groups", "Behind by", q=group).rows()
            assert (row[5], row[7] == "caught up") == (str(lag), lag == 0)
            assert sum(int(each[4].split()[-1]) for each in console.get(f"/groups/{group}").rows(-1)) == lag
