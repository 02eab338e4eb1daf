"""Orders arrive, and two operators create, pause and drop queries at any server, while the servers meet faults.
Some records are no orders. They stop the queries, and the operators paste what SHOW QUERIES offers.

In the end all servers must have one catalog, with every statement that was confirmed. Every query must have written
each of its orders once and given up only what it was told to. Nothing may be left of those that were dropped.
"""

import json
import random
from collections import Counter
from contextlib import asynccontextmanager
from functools import partial
from itertools import count
from unittest import mock

import trio

from barnabas.client import Admin, Consumer, NewTopic, Producer
from tests.simulation.scripted.script import until
from tests.simulation.sql.hosts import Host
from tests.simulation.streams import faults
from tests.simulation.streams.stage import TIMEOUT, play

_SECONDS = 15.0
_PRODUCTS = [f"product-{number}" for number in range(6)]
_ORDERS = "CREATE STREAM orders (product STRING KEY, n INT) WITH (kafka_topic='orders', value_format='JSON');"
_TOTALS = "CREATE TABLE totals AS SELECT product, COUNT(*) AS orders, SUM(n) AS total FROM orders GROUP BY product;"
_COPY = "CREATE STREAM {} WITH (kafka_topic='{}', partitions=1) AS SELECT * FROM orders;"
_LATEST = "SET 'auto.offset.reset'='latest';"


class Shop:
    def __init__(self, cluster, client, producer, hosts):
        self.cluster, self.client, self.hosts = cluster, client, hosts
        self.rng = random.Random(f"{cluster.seed}/shop")
        self.orders = {}
        """The product of each order that the broker has confirmed. Orders are numbered from 1."""
        self.is_closed = False
        self.confirmed = []
        """Each statement's text and number."""
        self.copies = {}
        """By topic, the numbers between which its first order lies."""
        self.spoilt = []
        """The partition, offset and value of each record that no query can read."""
        self._producer = producer
        self._topics = count()

    async def order(self, product=None):
        number, product = len(self.orders) + 1, product or self.rng.choice(_PRODUCTS)
        await self._producer.send("orders", b'{"n": %d}' % number, key=product.encode())
        self.orders[number] = product

    async def spoil(self, product):
        value = b'{"n": %d.5}' % len(self.spoilt)
        sent = await self._producer.send("orders", value, key=product.encode())
        self.spoilt.append((sent.partition, sent.offset, value))

    async def mend(self, host, ways=("skip", "skip", "deadLetters")):
        """Returns whether a query has stopped there."""
        listed = await host.ask(lambda sql: sql.run("SHOW QUERIES;")) or {"queries": []}
        stops = [query["stop"] for query in listed["queries"] if "stop" in query]
        for stop in stops:
            assert stop["value"].endswith(".5}"), f"a good record has stopped a query: {stop}"
            await self.execute(self.rng.choice(self.hosts), stop[self.rng.choice(ways)])
        return bool(stops)

    async def keep_spoiling(self):
        while not self.is_closed:
            await trio.sleep(self.rng.uniform(2, 8))
            await self.spoil(self.rng.choice(_PRODUCTS))

    async def keep_mending(self):
        while not self.is_closed:
            await self.mend(self.rng.choice(self.hosts))
            await trio.sleep(0.5)

    async def execute(self, host, text):
        result = await host.ask(lambda sql: sql.run(_LATEST + text))
        if result is not None:
            self.confirmed.append((text, result["commandSequenceNumber"]))
        return result

    async def copy(self, host, name):
        """After a failure, the same statement may be sent again to any server."""
        topic, before = f"copy-{next(self._topics)}", len(self.orders)
        self.copies[topic] = before + 1, None
        for each in (host, self.rng.choice(self.hosts)):
            if await self.execute(each, _COPY.format(name, topic)):
                self.copies[topic] = before + 1, len(self.orders) + 2
                break

    async def keep_ordering(self):
        while not self.is_closed:
            await self.order()
            await trio.sleep(self.rng.expovariate(10))

    async def keep_operating(self):
        """All operators act at the same moments."""
        while not self.is_closed:
            host, name, roll = self.rng.choice(self.hosts), self.rng.choice("ab"), self.rng.random()
            if roll < 0.4:
                await self.copy(host, name)
            elif roll < 0.6:
                await self.execute(host, f"DROP STREAM {name};")
            elif roll < 0.7:
                await self.execute(host, self.rng.choice(["PAUSE ALL;", "RESUME ALL;", "RESUME ALL;"]))
            else:
                await self.execute(host, f"CREATE TYPE t{next(self._topics)} AS INT;")
            await trio.sleep(1 - trio.current_time() % 1 + self.rng.uniform(0, 0.01))

    async def keep_pulling(self):
        """An answer may be old, but it was true once."""
        while not self.is_closed:
            product = self.rng.choice(_PRODUCTS)
            for orders, total in await self.look_up(self.rng.choice(self.hosts), product) or ():
                known = [number for number, its in self.orders.items() if its == product] + [len(self.orders) + 1]
                assert total == sum(known[:orders]), f"{product} has {orders} orders with the total {total}"
            await trio.sleep(0.3)

    async def look_up(self, host, product, before=""):
        async def request(sql):
            await sql.run(before)
            return await sql.rows(f"SELECT orders, total FROM totals WHERE product = '{product}';")

        return await host.ask(request)

    def totals(self):
        sums = Counter()
        for number, product in self.orders.items():
            sums[product] += number
        return sorted((product, orders, sums[product]) for product, orders in Counter(self.orders.values()).items())

    async def values_of(self, topic):
        if (await self.client.refresh([topic])).topics[topic].error:
            return []
        async with Consumer(self.client, isolation_level="read_committed") as consumer:
            await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
            return [record.value async for record in consumer]

    async def copied(self, topic):
        return sorted(json.loads(value)["N"] for value in await self.values_of(topic))

    async def _unaccounted(self, query):
        """The bad records that were neither skipped by a statement, nor are dead letters."""
        remedy = query.launch.remedy
        letters = await self.values_of(remedy.dead_letters) if remedy.dead_letters else []
        assert len(set(letters)) == len(letters), f"{remedy.dead_letters} has a record twice: {letters}"
        return [it for *at, it in self.spoilt if ("orders", *at) not in remedy.skipped and it not in letters]

    async def settle(self):
        end = trio.current_time() + TIMEOUT
        while wrong := await self._objection():
            assert trio.current_time() < end, f"{TIMEOUT:g} s after the last fault, {wrong}"
            await trio.sleep(1)

    async def _objection(self):
        if not all(host.engine for host in self.hosts):
            return "a server is not ready"
        state, *others = states = [host.engine.context.commands.state for host in self.hosts]
        assert not any(each.corruption for each in states), [each.corruption for each in states]
        if any((each.tokens, each.catalog) != (state.tokens, state.catalog) for each in others):
            return "the servers disagree"
        if any(query.is_paused for query in state.queries.values()):
            await self.execute(self.hosts[0], "RESUME ALL;")
            return "a query is paused"
        if any([await self.mend(host) for host in self.hosts]):
            return "a query has stopped"
        if lost := await self._unaccounted(
            next(it for it in state.queries.values() if it.plan.target.name == "TOTALS")
        ):
            return f"the totals have passed over {lost} unasked"
        for host in self.hosts:
            if sorted(got := await host.ask(lambda sql: sql.rows("SELECT * FROM totals;")) or []) != self.totals():
                return f"{host.name} has the totals {got}, not {self.totals()}"
        running = {query.plan.target.topic for query in state.queries.values()}
        for topic, (lowest, highest) in self.copies.items():
            numbers = await self.copied(topic)
            assert len(set(numbers)) == len(numbers), f"{topic} has an order twice: {numbers}"
            assert min(numbers, default=lowest) >= lowest, f"{topic} has orders from before its query: {numbers}"
            due = range(min([*numbers, highest or len(self.orders) + 1]), len(self.orders) + 1)
            if topic in running and (missing := sorted(set(due) - set(numbers))):
                return f"{topic} lacks the orders {missing}"
        admin = Admin(self.client)
        names = [each.name for each in await admin.list_topics()] + [each.group for each in await admin.list_groups()]
        left = [name for name in names if any(f"{name}-".startswith(f"{it}-") for it in state.ended)]
        return f"dropped queries have left {left}" if left else ""

    async def check_confirmed(self):
        topic = self.hosts[0].engine.context.commands.topic
        async with Consumer(self.client, isolation_level="read_committed") as consumer:
            await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
            stored = [json.loads(record.value) async for record in consumer if record.key != b"secret"]
        lost = set(self.confirmed) - {(each["sql"], each["number"]) for each in stored}
        assert not lost, f"confirmed statements are not in the command topic: {sorted(lost)}"


@asynccontextmanager
async def _shop(cluster, client, servers, settings=()):
    await Admin(client).create_topics([NewTopic("orders", 3)])
    hosts = [Host(cluster, f"client-{number}", settings) for number in range(servers)]
    async with Producer(client) as producer, trio.open_nursery() as nursery:
        for host in hosts:
            nursery.start_soon(host.run)
        await until(lambda: all(host.engine for host in hosts), TIMEOUT, "the servers do not start")
        shop = Shop(cluster, client, producer, hosts)
        assert await shop.execute(hosts[0], _ORDERS)
        assert await shop.execute(hosts[-1], _TOTALS)
        yield shop
        nursery.cancel_scope.cancel()


def _play(seed, story, trace=None):
    async def here(work):
        await trio.lowlevel.checkpoint()
        return work()

    with mock.patch("trio.to_thread.run_sync", here):
        play(seed, "SQL servers", story, trace=trace)


async def _trouble(host):
    while True:
        await trio.sleep(host.rng.expovariate(1 / 4))
        if host.rng.random() < 0.5:  # in the middle of a statement
            await trio.sleep(1 - trio.current_time() % 1 + host.rng.expovariate(30))
        kind = host.rng.choice(["kill", "lose disk", "stop", "pause", "cut off", "hold commands"])
        host.cluster.trace.note("nemesis", f"{kind} at {host.name}")
        host.downtime = host.rng.choice([0.05, host.rng.uniform(0, 3 * faults.SESSION)])
        if kind in ("pause", "cut off"):
            await (faults.pause if kind == "pause" else faults.cut_off)(host, None)
        elif kind == "hold commands" and host.engine is not None:
            release = host.hold_commands()
            try:
                await trio.sleep(host.downtime)
            finally:
                release()
        elif kind == "stop":
            host.stop()
        else:
            host.kill()
            if kind == "lose disk":
                host.disks.clear()


async def _story(cluster, client, seconds):
    standbys = {"ksql.streams.num.standby.replicas": cluster.seed % 2, "ksql.query.pull.enable.standby.reads": True}
    async with _shop(cluster, client, 3, standbys) as shop:
        async with trio.open_nursery() as users:
            for work in (shop.keep_ordering, shop.keep_pulling, shop.keep_operating, shop.keep_operating):
                users.start_soon(work)
            users.start_soon(shop.keep_spoiling)
            users.start_soon(shop.keep_mending)
            with trio.move_on_after(seconds):
                async with trio.open_nursery() as troubles:
                    for host in shop.hosts:
                        troubles.start_soon(_trouble, host)
            shop.is_closed = True
        await shop.settle()
        await shop.check_confirmed()


def run_servers(seed, trace=None, seconds=_SECONDS):
    """Raises a Violation."""
    _play(seed, partial(_story, seconds=seconds), trace)


async def _misses_a_drop(cluster, client):
    async with _shop(cluster, client, 2) as shop:
        one, late = shop.hosts
        await shop.copy(one, "a")
        for _ in range(10):
            await shop.order()
        await shop.settle()
        release = late.hold_commands()
        cluster.pauses.pause(late.name)
        assert await shop.execute(one, "DROP STREAM a;")
        cluster.pauses.resume(late.name)
        await trio.sleep(5 * faults.SESSION)
        release()
        await shop.settle()


async def _all_die_during_a_drop(cluster, client):
    async with _shop(cluster, client, 1) as shop, trio.open_nursery() as nursery:
        (host,) = shop.hosts
        await shop.copy(host, "a")
        await shop.order()
        await shop.settle()
        nursery.start_soon(shop.execute, host, "DROP STREAM a;")
        commands = host.engine.context.commands
        await commands.changes.until(lambda: commands.state.ended)
        host.kill()
        await shop.settle()


async def _stops_and_goes_on(cluster, client):
    async with _shop(cluster, client, 2) as shop:
        for product in _PRODUCTS[:4]:
            for work in (shop.order, shop.spoil, shop.order):
                await work(product)
        await trio.sleep(10 * faults.SESSION)
        runs = [run for host in shop.hosts for run in host.engine.context.supervisor.runs.values()]
        assert not any(run.restarts for run in runs), "a stopped query starts again unasked"
        await shop.mend(shop.hosts[0], ["skip"])
        await shop.settle()
        for host in shop.hosts:
            host.kill()
        await shop.spoil(_PRODUCTS[0])
        await shop.order()
        await shop.settle()


async def _standby_answers(cluster, client):
    async with _shop(cluster, client, 2, {"ksql.streams.num.standby.replicas": 1}) as shop:
        one, other = shop.hosts
        for _ in range(30):
            await shop.order()
        await shop.settle()
        await trio.sleep(3 * faults.SESSION)
        other.downtime = TIMEOUT
        other.kill()
        allowed = "SET 'ksql.query.pull.enable.standby.reads'='true';"
        answers = [await shop.look_up(one, product, allowed) for product, _, _ in shop.totals()]
        assert answers == [[row[1:]] for row in shop.totals()], f"pull queries got {answers}"
        assert await shop.look_up(one, "nothing") is None, "a standby answers, although nobody has allowed that"


a_query_stops_and_goes_on = partial(_play, story=_stops_and_goes_on)
a_server_misses_a_drop = partial(_play, story=_misses_a_drop)
all_servers_die_during_a_drop = partial(_play, story=_all_die_during_a_drop)
a_standby_answers_for_a_dead_owner = partial(_play, story=_standby_answers)
