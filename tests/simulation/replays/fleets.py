"""The processes that run a case: instances of its applications, or SQL servers."""

from functools import partial

import trio

from barnabas import streams
from barnabas.client import Admin, NewTopic
from barnabas.streams.status import read_status
from tests.simulation.replays import steps
from tests.simulation.scripted.script import until
from tests.simulation.sql.hosts import Host as Server
from tests.simulation.streams import faults
from tests.simulation.streams.hosts import Host
from tests.simulation.streams.stage import TIMEOUT
from tests.simulation.world.cluster import Violation


class Applications:
    def __init__(self, case, cluster):
        self._case, self._cluster, self._errors = case, cluster, []
        self.hosts = [
            Host(cluster, f"client-{number}", partial(self._build, f"app{at}", source), delay)
            for number, delay in enumerate(case.delays)
            for at, source in enumerate(case.applications())
        ]

    async def start(self, client, nursery):
        case = self._case
        between = [
            NewTopic(f"S{at}", it.partitions) for at, it in enumerate(case.steps) if isinstance(it, steps.HandOver)
        ]
        await Admin(client).create_topics([*between, NewTopic("results", 1)])
        for host in self.hosts:
            nursery.start_soon(self._run, host)
        return "results"

    async def errors(self):
        return self._errors

    async def late_rows(self, client):
        statuses = [await read_status(client, f"app{at}") for at in range(len(self._case.applications()))]
        return sum(step.late for it in statuses for each in it.instances.values() for step in each.steps.values())

    async def strike(self, host, fault):
        await until(lambda: host.process, TIMEOUT, "an instance does not start")
        await faults.KINDS[fault](host, host.process)

    async def _run(self, host):
        try:
            await host.run()
        except* Violation as group:
            self._errors += map(str, group.exceptions)

    def _build(self, name, source):
        app = streams.App(
            name,
            self._cluster.bootstrap,
            on_undecodable="skip" if self._case.future else "stop",
            input_keys=self._case.input_keys,
            commit_interval=self._case.commit_interval,
            session_timeout=faults.SESSION,
            transaction_timeout=2 * faults.SESSION,
            request_timeout=2 * faults.SESSION,
            close_timeout=faults.SESSION,
            **({"quiet_after": self._case.quiet_after} if self._case.quiet_after else {}),
        )
        windows = {kind: getattr(streams, kind) for kind in ("tumbling", "hopping", "sliding", "session")}
        exec(source, {**vars(steps), **windows, "app": app})
        return app


class Servers:
    def __init__(self, case, cluster):
        self._case = case
        settings = {
            "ksql.streams.auto.offset.reset": "earliest",
            "barnabas.sql.input.keys": case.input_keys,
            "ksql.streams.commit.interval.ms": round(1000 * case.commit_interval),
        }
        if case.quiet_after:
            settings["barnabas.sql.quiet.after.ms"] = 1000 * case.quiet_after
        if case.silence:
            settings["barnabas.sql.close.after.silence.ms"] = 1000 * case.silence
        if case.shape == "table_last":
            settings["barnabas.sql.load.tables.first"] = True
        self.hosts = [Server(cluster, f"client-{number}", settings, delay) for number, delay in enumerate(case.delays)]

    async def start(self, client, nursery):
        for host in self.hosts:
            nursery.start_soon(host.run)
        await until(lambda: all(host.engine for host in self.hosts), TIMEOUT, "the servers do not start")
        is_done = await self.hosts[0].ask(lambda sql: sql.run("\n".join(self._case.statements())))
        assert is_done, "a statement is refused; the trace says why"
        return self._case.output

    async def errors(self):
        answers = [await host.ask(lambda sql: sql.run("SHOW QUERIES EXTENDED;")) for host in self.hosts]
        queries = [query for answer in answers if answer for query in answer["queryDescriptions"]]
        return [error["errorMessage"] for query in queries for error in query["queryErrors"]]

    async def late_rows(self, _):
        answer = await self.hosts[0].ask(lambda sql: sql.run("SHOW QUERIES EXTENDED;"))
        return sum(step["late"] for query in answer["queryDescriptions"] for step in query["skippedRows"])

    async def strike(self, host, fault):
        await until(lambda: host.engine, TIMEOUT, "a server does not start")
        host.downtime = host.rng.choice([0.05, host.rng.uniform(0, 3 * faults.SESSION)])
        if fault in ("pause", "cut_off"):
            await faults.KINDS[fault](host, None)
        elif fault == "stop":
            host.stop()
        else:
            host.kill()
            if fault == "lose_disk":
                host.disks.clear()


async def without_thread(work):
    await trio.lowlevel.checkpoint()
    return work()
