"""An engine for a test, with short ways to send statements and to wait for rows."""

from contextlib import asynccontextmanager

import trio

from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.session import Session
from barnabas.sql.engine.settings import Connections, EngineSettings
from tests.support.waiting import SECONDS

QUICK = {
    "ksql.logging.processing.topic.auto.create": "false",
    "ksql.streams.commit.interval.ms": 10,
    "ksql.streams.session.timeout.ms": 10_000,
    "ksql.query.retry.backoff.initial.ms": 50,
    "ksql.query.retry.backoff.max.ms": 500,
    "barnabas.sql.pull.timeout.ms": 200_000,
    "ksql.server.command.response.timeout.ms": 200_000,
}
KSQLDB = {"barnabas.sql.dialect": "ksqldb"}
ORDERS = """CREATE STREAM orders (product STRING KEY, qty INT)
  WITH (kafka_topic='orders', value_format='JSON', partitions=3);"""
TOTALS = "CREATE TABLE totals AS SELECT product, SUM(qty) AS total FROM orders GROUP BY product;"


class Sql:
    """One session."""

    def __init__(self, engine, user=None):
        self.engine = engine
        self.session = Session(user) if user else Session()

    async def run(self, text):
        """The result of the last statement that has one."""
        results = await self.engine.execute(self.session, text)
        return results[-1] if results else None

    async def start(self, text):
        """Returns the id of the new query."""
        return (await self.run(text))["commandStatus"]["queryId"]

    async def order(self, **quantities):
        await self.run("".join(f"INSERT INTO orders VALUES ('{name}', {qty});" for name, qty in quantities.items()))

    def query(self, text):
        return self.engine.query(self.session, text)

    async def rows(self, text):
        async with self.query(text) as rows:
            return await take(rows)

    async def until_rows(self, text, expected):
        """In any order."""

        async def found():
            return sorted(await self.rows(text))

        await until(found, sorted(expected))

    async def topics(self):
        """Without those of the brokers."""
        return {each["name"] for each in (await self.run("SHOW ALL TOPICS;"))["topics"] if each["name"][:2] != "__"}


async def take(rows, count=None):
    """At least `count` rows, or all."""
    found = []
    with trio.fail_after(SECONDS):
        async for some in rows:
            found += [tuple(row.values) for row in some]
            if count is not None and len(found) >= count:
                break
    return found


async def until(look, expected=True):
    deadline = trio.current_time() + SECONDS
    while (found := await look()) != expected:
        assert trio.current_time() < deadline, f"{found} is not {expected}"
        await trio.sleep(0.05)


@asynccontextmanager
async def engine_on(bootstrap, directory, properties=(), *, is_server=True, metrics=None, **connections):
    given = QUICK | {"ksql.streams.state.dir": directory} | dict(properties)
    settings = EngineSettings(Connections(bootstrap, **connections), given, is_server=is_server)
    async with Engine(settings, metrics=metrics) as engine:
        yield Sql(engine)
