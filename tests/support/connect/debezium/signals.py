"""Asks a change source for incremental snapshots, whatever its database."""

import contextlib
import json
import random
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

from barnabas.connect.api.signals import Posted
from barnabas.connect.connectors.capture.incremental.state import State

LATER = {"snapshot.mode": "no_data", "incremental.snapshot.chunk.size": "2", "skipped.operations": "none"}
SIGNAL_TABLE = "CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data varchar(2048))"
SIGNAL_ROW = """INSERT INTO signals VALUES ('{}', 'execute-snapshot', '{{"data-collections": [".*[.]t"]}}')"""


def state_of(watcher):
    return State.from_offset(watcher.offset or {})


def ask(watcher, table="t", *, where=None, surrogate=None):
    """Returns the signal's id, once the task has heard it."""
    data = {"data-collections": [f".*[.]{table}"], "additional-condition": where, "surrogate-key": surrogate}
    signal = {"id": uuid.uuid4().hex, "type": "execute-snapshot", "data": data}
    watcher.task.inbox.posted.append(Posted(json.dumps(signal).encode()))
    watcher.poll_until(lambda: signal["id"] in state_of(watcher).reports)
    return signal["id"]


def finish(watcher, signal):
    watcher.poll_until(lambda: signal in state_of(watcher).reports and not state_of(watcher).jobs)
    return state_of(watcher).reports[signal]


def copy_of(events):
    """The rows that a sink would have, by `id`."""
    rows = {}
    for event in filter(None, events):
        if event["op"] == "t":
            rows.clear()
        elif event["op"] == "d":
            rows.pop(event["before"]["id"], None)
        else:
            known = {name: value for name, value in event["after"].items() if value != "__debezium_unavailable_value"}
            rows[known["id"]] = rows.get(known["id"], {}) | known
    return [tuple(row[name] for name in ("id", "v", "large") if name in row) for _, row in sorted(rows.items())]


@contextlib.contextmanager
def writes(database, rows):
    """Two sessions change the table t (id, v, large), whose ids are 0, 10, 20 and so on. Each has its own rows."""
    ended = threading.Event()

    def write(half):
        rng, ids = random.Random(half), {id for (id,) in database.sql("SELECT id FROM t") if id // 10 % 2 == half}
        with database.connect() as connection, connection.cursor() as cursor:
            while not ended.wait(0.005):
                old, new = rng.choice(sorted(ids)), rng.randrange(rows // 2) * 20 + half * 10 + rng.randrange(10)
                if new in ids or rng.random() < 0.9:
                    cursor.execute(f"UPDATE t SET v = v + 1 WHERE id = {old}")
                    continue
                ids ^= {old, new}
                if rng.random() < 0.5:
                    cursor.execute(f"UPDATE t SET id = {new} WHERE id = {old}")
                else:
                    cursor.execute(f"DELETE FROM t WHERE id = {old}")
                    cursor.execute(f"INSERT INTO t (id, v, large) VALUES ({new}, 0, 'new')")

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, half) for half in (0, 1)]
        try:
            yield
        finally:
            ended.set()
        for writer in writers:
            writer.result()
