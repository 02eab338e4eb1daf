"""Two servers give exact results, although each is killed with SIGKILL again and again."""

import json
import os
import random
import re
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack
from itertools import pairwise

import pytest

from barnabas.client.blocking import Consumer, Producer
from tests.support.sql.rest import Rest
from tests.support.waiting import SECONDS, eventually

STATEMENTS = """
SET 'statestore.cache.max.bytes' = '0';
CREATE STREAM amounts (amount BIGINT) WITH (kafka_topic='amounts', value_format='JSON');
CREATE STREAM copies WITH (partitions=1) AS SELECT * FROM amounts;
CREATE TABLE sums WITH (partitions=1) AS
  SELECT amount % 7 AS rest, SUM(amount) AS total FROM amounts GROUP BY amount % 7;
"""


class Server:
    def __init__(self, bootstrap, folder):
        folder.mkdir()
        self._folder, self.process = folder, None
        (folder / "sql.properties").write_text(
            f"bootstrap.servers={bootstrap}\nlisteners=http://127.0.0.1:0\nksql.streams.state.dir={folder}/state\n"
            f"ksql.streams.session.timeout.ms=6000\nbarnabas.sql.pull.timeout.ms={SECONDS * 1000:.0f}\n"
        )

    def start(self):
        command = [sys.executable, "-m", "barnabas.cli", "sql", "server", "--config", "sql.properties"]
        with (self._folder / "log").open("w") as log:
            self.process = subprocess.Popen(command, cwd=self._folder, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def url(self):
        """None until it is ready."""
        log = (self._folder / "log").read_text()
        assert self.process.poll() is None, log
        found = re.search(r"sql\.url=(http://127\.0\.0\.1:\d+)\D", log)
        return found and found[1]

    def rest(self):
        eventually(self.url, "the server is ready")
        return Rest(self.url())


@pytest.mark.costly
@pytest.mark.barnabas(topics={"amounts": 4}, settings={"group.initial.rebalance.delay.ms": 0})
def test_sums_and_copies_are_exact_under_kills(barnabas, tmp_path):
    """SOAK=60 kills more often. Each amount is unique, so the steps of a sum show what was lost or counted twice."""
    servers = [Server(barnabas.bootstrap, tmp_path / name) for name in "ab"]
    rng, sent, copies, sums = random.Random(), 0, [], defaultdict(lambda: [0])
    with ExitStack() as stack:
        for server in servers:
            server.start()
            stack.callback(server.kill)
        with servers[0].rest() as rest:
            rest.run(STATEMENTS)
        producer = stack.enter_context(Producer(barnabas.bootstrap))
        consumer = stack.enter_context(Consumer(barnabas.bootstrap, isolation_level="read_committed"))
        consumer.assign({("SUMS", 0): 0, ("COPIES", 0): 0})

        def results():
            for record in consumer.read(10_000, 0.02):
                (copies if record.topic == "COPIES" else sums[record.key]).extend(json.loads(record.value).values())
            return min(len(copies), sum(len(totals) - 1 for totals in sums.values()))

        def keeps_up():
            nonlocal sent
            amounts = [b'{"amount": %d}' % amount for amount in range(sent + 1, sent + 101)]
            sent += len(producer.send_columns("amounts", amounts, keys=amounts).offsets)
            return results() > before_kill and all(server.url() for server in servers)

        for number in range(4 + int(os.environ.get("SOAK", "0")) // 4):
            before_kill = sent + rng.randrange(1000)
            eventually(keeps_up, "the queries go on")
            servers[number % 2].kill()
            servers[number % 2].start()
        eventually(lambda: results() >= sent, "all amounts are processed")
        expected = [[rest, sum(range(rest, sent + 1, 7))] for rest in range(7)]
        for server in servers:
            with server.rest() as rest:
                eventually(lambda: sorted(rest.rows("SELECT * FROM sums;")) == expected, "the state is exact")
    steps = [after - before for totals in sums.values() for before, after in pairwise(totals)]
    assert sorted(steps) == sorted(copies) == list(range(1, sent + 1))
