"""Runs `barnabas connector snapshot`, also while the worker and the database are killed."""

import json

from tests.support.cli.command_harness import run_here
from tests.support.connect.debezium.signals import LATER, copy_of, writes
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess
from tests.support.waiting import eventually

PLAIN = dict.fromkeys(("key.converter.schemas.enable", "value.converter.schemas.enable"), "false")
QUICK = LATER | {"poll.interval.ms": "20"}


def command(rest, database, *arguments, code=0):
    done = run_here("connector", "snapshot", database.name, *arguments, "--url", rest.url)
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout) if "--json" in arguments else " ".join((done.stdout + done.stderr).split())


def events(source):
    return [json.loads(value) for _, _, value, _ in source.records(".t") if value]


def check_under_kills(bootstrap, server, database, folder, exactly_once, source_class):
    rows = 2000
    database.sql("INSERT INTO t VALUES " + ", ".join(f"({n * 10}, 0, repeat('{n:04}', 600))" for n in range(rows)))
    settings = distributed_settings(bootstrap, database.name) | PLAIN
    settings |= {
        "exactly.once.source.support": exactly_once,
        "session.timeout.ms": "6000",
        "offset.flush.interval.ms": "500",
    }

    def read_until(count):
        def is_far_enough():
            report = command(worker.rest, database, "--json")[0]
            return report["rows"] >= count or not report["tables"]

        eventually(is_far_enough, f"{count} rows are read", pause=0.1)

    with writes(database, rows):
        with WorkerProcess(folder, settings) as worker:
            source_class(worker.rest.url, bootstrap, database).start(QUICK | {"incremental.snapshot.chunk.size": "10"})
            command(worker.rest, database, ".*[.]t", "--no-wait")
            read_until(300)
        with WorkerProcess(folder, settings) as worker:
            read_until(600)
            database.sql("ALTER TABLE t ADD more int")
            read_until(900)
    with WorkerProcess(folder, settings) as worker:
        read_until(1200)
        server.kill()
        server.start()
        with writes(database, rows):
            read_until(2 * rows)
        database.sql("INSERT INTO t (id) VALUES (-1)")
        source = source_class(worker.rest.url, bootstrap, database)
        eventually(lambda: copy_of(events(source))[0][0] == -1, "the last change has come")
        assert command(worker.rest, database, "--json")[0]["state"] == "done"
    assert copy_of(events(source)) == list(database.sql("SELECT id, v, large FROM t ORDER BY id"))
    read = [event["after"]["id"] for event in events(source) if event["op"] == "r"]
    assert exactly_once == "disabled" or len(read) == len(set(read))
