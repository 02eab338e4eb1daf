"""A captured table that a sink cannot write waits alone."""

import json

import pytest

from barnabas.client import Producer
from barnabas.connect import Sink
from barnabas.connect.changes.headers import COPY, LatestSnapshot
from barnabas.connect.connectors.sql.sink import SqlSink
from tests.support.client.suite import new_topic
from tests.support.connect.sqlite_file import Sqlite
from tests.support.connect.tasks import committed, make_worker, running, until

pytestmark = pytest.mark.cluster
SECRET = "4111-1111"


async def send(bootstrap, topic, id, value, *, is_captured=True):
    headers = [(COPY.key, COPY.header(LatestSnapshot(topic, 1)).value.encode())] if is_captured else []
    row = value if isinstance(value, bytes) else json.dumps({"id": id, "n": value}).encode()
    async with Producer(bootstrap) as producer:
        await producer.send(topic, row, key=json.dumps({"id": id}).encode(), headers=headers)


@pytest.fixture
async def copy(bootstrap, name, tmp_path):
    db, sinks = Sqlite(tmp_path / "copy.db"), []
    bad, good = [await new_topic(bootstrap, partitions=1) for _ in range(2)]
    for topic in bad, good:
        db.sql(f'CREATE TABLE "{topic}" (id int PRIMARY KEY, n int CHECK (n < 10))')

    class Copier(SqlSink):
        def start(self):
            super().start()
            sinks.append(self)

    config = {"name": name, "connector.class": "Copier", "topics": f"{bad},{good}", "connection.url": db.jdbc_url}
    config |= {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true"}
    config |= {"consumer.override.fetch.max.wait.ms": "20"}
    for part in "key", "value":
        config |= {f"{part}.converter": "JsonConverter", f"{part}.converter.schemas.enable": "false"}
    settings = {"barnabas.connect.restart.enable": "false", "barnabas.connect.allowed.paths": str(tmp_path)}
    async with make_worker(bootstrap, [Copier], settings) as worker:
        yield db, worker, config, bad, good, lambda: sinks[-1].table_states if sinks else {}


@pytest.mark.parametrize("value", [SECRET, b"{no json"])
async def test_the_other_tables_go_on(bootstrap, copy, value):
    db, worker, config, bad, good, states = copy
    await send(bootstrap, bad, 1, 1)
    async with running(worker, config) as task:
        await until(lambda: db.sql(f'SELECT id FROM "{bad}"'))
        await send(bootstrap, bad, 2, value)
        await until(lambda: states()[bad].state == "waiting")
        await send(bootstrap, bad, 3, 3)
        await send(bootstrap, good, 1, 1)
        await until(lambda: db.sql(f'SELECT id FROM "{good}"'))
        assert (task.state, states()[bad].command) == ("RUNNING", f"barnabas connector restart {config['name']}")
        assert SECRET not in states()[bad].reason
    assert db.sql(f'SELECT id FROM "{bad}"') == [(1,)]
    assert await committed(bootstrap, config["name"]) == {(bad, 0): 1, (good, 0): 1}


async def test_a_table_without_a_key_is_out_of_sync_until_it_gets_one(bootstrap, copy):
    db, worker, config, bad, _, states = copy
    async with Producer(bootstrap) as producer:
        await producer.send(bad, b'{"id": 1}', headers=[(COPY.key, COPY.header(LatestSnapshot(bad, 0)).value.encode())])
    for has_key in False, True:
        async with running(worker, config):
            await until(lambda: bad in states() and "no key" in states()[bad].reason)
            if has_key:
                await send(bootstrap, bad, 1, 1)
                await until(lambda: db.sql(f'SELECT id FROM "{bad}"') and states()[bad].state == "in sync")
        assert (await committed(bootstrap, config["name"])).get((bad, 0)) == (2 if has_key else None)


async def test_other_sinks_get_the_header_but_not_the_news_of_an_empty_snapshot(bootstrap, name):
    topic, taken = await new_topic(bootstrap, partitions=1), []

    class Keeper(Sink):
        def put(self, records):
            taken.extend(COPY.read(it).is_read for it in records)

    async with Producer(bootstrap) as producer:
        for is_read in True, False:
            header = COPY.header(LatestSnapshot(topic, 2, "ended", 2, 0, is_read))
            await producer.send(topic, b'{"op": "t"}', headers=[(header.key, header.value.encode())])
    config = {"name": name, "connector.class": "Keeper", "topics": topic}
    config |= {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
    async with make_worker(bootstrap, [Keeper]) as worker, running(worker, config):
        await until(lambda: False in taken)
    assert taken == [False]


async def test_a_restart_goes_on_with_the_refused_record(bootstrap, copy):
    db, worker, config, bad, _, states = copy
    await send(bootstrap, bad, 1, 10)
    await send(bootstrap, bad, 2, 2)
    async with running(worker, config):
        await until(lambda: bad in states() and states()[bad].state == "waiting")
    db.sql(f'DROP TABLE "{bad}"')
    async with running(worker, config | {"auto.create": "true"}):
        await until(lambda: db.sql("SELECT name FROM sqlite_master").count((bad,)))
        await until(lambda: len(db.sql(f'SELECT id FROM "{bad}"')) == 2)


@pytest.mark.parametrize("is_captured", [True, False])
async def test_the_task_fails_if_nothing_is_left_or_the_record_is_not_captured(bootstrap, copy, is_captured):
    _, worker, config, bad, good, _ = copy
    for topic in (bad, good) if is_captured else (bad,):
        await send(bootstrap, topic, 1, 10, is_captured=is_captured)
    async with running(worker, config) as task:
        await until(lambda: task.state == "FAILED")
