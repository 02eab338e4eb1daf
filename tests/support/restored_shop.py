"""A shop is backed up while it works and while its parts are killed, and is then restored in another cluster.

The shop has a transactional producer, a streams application that sums its amounts, and a source and a sink connector.
Each amount is unique, so the steps of the sums show what was lost or counted twice.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import subprocess
import sys
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
from confluent_kafka import KafkaException, Producer

from barnabas.client import NewTopic
from barnabas.client.blocking import Admin
from barnabas.local.services import SERVICES
from barnabas.local.services.in_thread import service_in_thread
from tests.interop.mirror.shop import client, read_all
from tests.support.cli.command_harness import run_here
from tests.support.waiting import SECONDS, eventually

AMOUNTS, LEDGER, SUMS, LINES, APP = "amounts", "ledger", "sums", "lines", "summing"
CHANGELOG = f"{APP}-totals-changelog"
COMMAND = [sys.executable, "-m", "barnabas.cli"]
_PROGRAM = f"""
import sys
from barnabas.streams import App

app = App("{APP}", sys.argv[1], session_timeout=6)
app.stream("{AMOUNTS}", key=str, value=int).group_by_key().sum(lambda amount: amount, name="totals").to("{SUMS}")
app.run()
"""


def must(*words):
    done = run_here(*words)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def values(bootstrap, topic):
    return [value for _, (_, _, value, _) in sorted(read_all(bootstrap, topic).items())]


def summed(bootstrap, topic=SUMS):
    """The amounts that the results account for."""
    sums = defaultdict(lambda: [0])
    for _, (_, key, value, _) in sorted(read_all(bootstrap, topic).items()):
        sums[key].append(int(value))
    return sorted(after - before for each in sums.values() for before, after in itertools.pairwise(each))


def offsets(bootstrap, group):
    with Admin(bootstrap) as admin:
        return {place: (each.offset, each.metadata) for place, each in admin.group_offsets(group).items()}


class Shop:
    """Its files and counters outlive a cluster."""

    def __init__(self, folder: Path):
        self.folder, self.confirmed = folder, []
        self._amounts, self._lines, self._application = itertools.count(1), [], None
        (folder / "summing.py").write_text(_PROGRAM)
        (folder / "in.txt").touch()

    def pay(self, bootstrap, goes_on):
        """One transaction in three is aborted, and one in seven is abandoned, as if its producer was killed."""
        producer = None
        for number in itertools.takewhile(lambda _: goes_on(), itertools.count(1)):
            try:
                if producer is None:
                    producer = Producer(client(bootstrap, transactional_id="pay"))
                    producer.init_transactions(SECONDS)
                commits, amounts = bool(number % 3 and number % 7), list(itertools.islice(self._amounts, 6))
                producer.begin_transaction()
                for amount, topic in itertools.product(amounts, (AMOUNTS, LEDGER)):
                    producer.produce(topic, b"%d" % (amount if commits else -amount), b"%d" % (amount % 5))
                producer.flush(SECONDS)
                if commits:
                    producer.commit_transaction(SECONDS)
                    self.confirmed += amounts
                elif number % 7:
                    producer.abort_transaction(SECONDS)
                else:
                    producer = None
            except KafkaException:
                producer = None  # the next one ends the transaction
        Producer(client(bootstrap, transactional_id="pay")).init_transactions(SECONDS)

    @contextlib.contextmanager
    def paying(self, bootstrap):
        stop = threading.Event()
        with ThreadPoolExecutor(1) as thread:
            work = thread.submit(self.pay, bootstrap, lambda: not stop.wait(0.02))
            try:
                yield
            finally:
                stop.set()
        work.result()

    @contextlib.contextmanager
    def summing(self, bootstrap):
        self._start(bootstrap)
        try:
            yield
        finally:
            self._application.terminate()
            self._application.wait()

    def kill_application(self, bootstrap):
        self._application.kill()
        self._application.wait()
        self._start(bootstrap)

    def _start(self, bootstrap):
        self._application = subprocess.Popen([sys.executable, "summing.py", bootstrap], cwd=self.folder)

    def add_lines(self):
        self._lines += (new := [b"line %d" % (len(self._lines) + number) for number in range(5)])
        with (self.folder / "in.txt").open("ab") as file:
            file.write(b"".join(line + b"\n" for line in new))

    def wait_for_progress(self, bootstrap):
        self.add_lines()
        count = len(self.confirmed)
        eventually(lambda: len(self.confirmed) > count + 20, "payments go on")
        eventually(lambda: self._is_summing() and len(summed(bootstrap)) > count, "the sums go on", pause=0.3)

    def wait_until_quiet(self, bootstrap):
        """Each amount is summed once, and each line is copied once."""
        paid = sorted(map(int, values(bootstrap, AMOUNTS)))
        eventually(lambda: self._is_summing() and len(summed(bootstrap)) >= len(paid), "all is summed", pause=0.3)
        assert summed(bootstrap) == paid
        out = self.folder / "out.txt"
        eventually(lambda: out.exists() and self._lines[-1] in out.read_bytes().splitlines(), "the lines are copied")
        assert out.read_bytes().splitlines() == values(bootstrap, LINES)

    def _is_summing(self):
        assert self._application.poll() is None, "the application has ended"
        return True


@contextlib.contextmanager
def connect(bootstrap):
    with (
        service_in_thread(SERVICES["connect"], bootstrap, {}) as url,
        httpx.Client(base_url=url, timeout=SECONDS, trust_env=False) as http,
    ):
        yield http


def progress_of(worker):
    return {name: worker.get(f"/connectors/{name}/offsets").raise_for_status().json() for name in ("in", "out")}


class Backups:
    """`confirmed` has, for each point, the amounts that were committed before its run began."""

    def __init__(self, *place):
        self.place, self.confirmed = place, {}

    def run(self, shop, bootstrap):
        before = list(shop.confirmed)
        done = must("backup", "run", *self.place, "--json", "--bootstrap", bootstrap, "--timeout", "120")
        self.confirmed[json.loads(done)["point"]["number"]] = before

    def restore(self, bootstrap, *words):
        return must("backup", "restore", *self.place, *words, "--bootstrap", bootstrap, "--timeout", "120")


def work_and_back_up(shop, old, backups, kills):
    """Returns what the cluster has in the end. Each of `kills` is a context in which a part is dead."""
    with Admin(old) as admin:
        compacted = {"cleanup.policy": "compact"}
        admin.create_topics([NewTopic(AMOUNTS, 3), NewTopic(LEDGER, 2), NewTopic(SUMS, 2), NewTopic(LINES, 1)])
        admin.create_topics([NewTopic("unused", 2, configs=compacted)])
    source = {"connector.class": "FileStreamSource", "file": str(shop.folder / "in.txt"), "topic": LINES}
    sink = {"connector.class": "FileStreamSink", "file": str(shop.folder / "out.txt"), "topics": LINES}
    with connect(old) as worker, shop.summing(old):
        for name, config in (("in", source), ("out", sink)):
            text = {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}
            worker.put(f"/connectors/{name}/config", json=config | text).raise_for_status()
        with shop.paying(old):
            shop.wait_for_progress(old)
            backups.run(shop, old)
            for kill in kills:
                with kill():
                    shop.kill_application(old)
                    backups.run(shop, old)
                shop.wait_for_progress(old)
                backups.run(shop, old)
        shop.wait_until_quiet(old)
    with connect(old) as worker:  # the first worker has committed its offsets as it stopped
        progress = progress_of(worker)
    assert all(each["offsets"] for each in progress.values())
    backups.run(shop, old)
    return {"records": everything(old), "groups": offsets(old, APP), "connectors": progress}


def everything(bootstrap):
    topics, levels = (AMOUNTS, LEDGER, SUMS, LINES, CHANGELOG), ("read_committed", "read_uncommitted")
    return {(topic, level): read_all(bootstrap, topic, level) for topic in topics for level in levels}


def check_last_point(shop, new, original):
    """All is equal, and the shop continues without a loss or a repeat."""
    assert everything(new) == original["records"]
    assert offsets(new, APP) == original["groups"]
    lines = values(new, LINES)
    shop.add_lines()
    with connect(new) as worker, shop.summing(new):
        for name in ("in", "out"):
            eventually(lambda name=name: '"PAUSED"' in worker.get(f"/connectors/{name}/status").text, f"{name} pauses")
        assert (progress_of(worker), values(new, LINES)) == (original["connectors"], lines)
        for name in ("in", "out"):
            worker.put(f"/connectors/{name}/resume").raise_for_status()
        with shop.paying(new):
            shop.wait_for_progress(new)
        shop.wait_until_quiet(new)
    added = values(new, LINES)[len(lines) :]
    assert (len(added), set(added) & set(lines)) == (10, set())


def check_each_point(new, backups, original):
    for number, confirmed in backups.confirmed.items():
        names = {topic: f"{topic}-{number}" for topic in (AMOUNTS, LEDGER, SUMS)}
        chosen = "--point", str(number), "--topics", ",".join(map("=".join, names.items()))
        backups.restore(new, *chosen, "--yes")  # a point under load, or beside a dead broker, may be inexact
        for topic, name in names.items():
            copy = {(topic, *place[1:]): fields for place, fields in read_all(new, name).items()}
            assert copy.items() <= original["records"][topic, "read_committed"].items(), "no aborted record shows"
        for topic in (AMOUNTS, LEDGER):
            assert set(confirmed) <= set(map(int, values(new, names[topic]))), "earlier transactions are whole"
        with Admin(new) as admin:
            places = [(name, n) for name, it in admin.describe_topics(names.values()).items() for n in it.partitions]
            assert [
                it for each in admin.describe_producers(places).values() for it in each if it.transaction_start
            ] == []
            ends = admin.list_offsets(dict.fromkeys(places, "latest"))
        read = {place: offset for place, (offset, _) in offsets(new, APP).items() if place[0] == names[AMOUNTS]}
        assert read
        assert all(offset < ends[place].offset for place, offset in read.items()), "no group is ahead"
        passed = {
            int(value)
            for (_, partition, offset), (_, _, value, _) in original["records"][AMOUNTS, "read_committed"].items()
            if offset < read.get((names[AMOUNTS], partition), 0)
        }
        assert passed <= set(summed(new, names[SUMS])), "what the group has passed has its result"


def check_deleted_topic(new, backups, original):
    before = {place: offset for place, offset in original["groups"].items() if place[0] == AMOUNTS}
    with Admin(new) as admin:
        admin.delete_topics([AMOUNTS])
        eventually(lambda: AMOUNTS not in {each.name for each in admin.list_topics()}, "the topic is gone")
    backups.restore(new, "--topics", AMOUNTS)
    assert read_all(new, AMOUNTS) == original["records"][AMOUNTS, "read_committed"]
    assert before.items() <= offsets(new, APP).items()
