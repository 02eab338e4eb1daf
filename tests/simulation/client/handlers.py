"""The conversation of `dead_letters`, with `Consumer.run`. It has two more checks: key order, and concurrency."""

import trio

from barnabas.client import Retry
from tests.simulation.client.dead_letters import ALWAYS, ATTEMPTS, SOURCE, Conversation, run_dead_letter_seed

CONCURRENCY = 4
OUTAGE = 40.0


class Handlers(Conversation):
    keys = 9
    running = 0

    async def _consume(self, consumer, policy):
        await consumer.run(self._handle, policy, concurrency=CONCURRENCY)

    async def _handle(self, record):
        records = self._records(SOURCE)
        for partition, offset in self._unfinished():
            if offset < record.offset and records[partition, offset].key == record.key:
                self.brokers.violated(f"key order: {record.offset} begins before {offset} is finished")
        if self.running >= CONCURRENCY:
            self.brokers.violated(f"concurrency: {self.running} handlers run already")
        self.running += 1
        try:
            await super()._handle(record)
        finally:
            self.running -= 1


def run_handlers_seed(seed):
    run_dead_letter_seed(seed, Handlers)


class Outage(Handlers):
    """The handlers' database is away for a while, and no sound record is given up."""

    drain_may_repeat = True

    async def _consume(self, consumer, policy):
        retry = Retry(duration=2 * OUTAGE, backoff=0.2, max_backoff=2, not_retried=KeyError)
        await consumer.run(self._handle, policy.topic, concurrency=CONCURRENCY, retry=retry)

    async def _trouble(self):
        self.down_from = trio.current_time() + self.rng.uniform(0, 5)
        await super()._trouble()

    async def _handle(self, record):
        if 0 <= trio.current_time() - self.down_from < OUTAGE:
            raise ConnectionError("the database is away")
        try:
            await super()._handle(record)
        except RuntimeError:
            if record.value == ALWAYS and self.failures[record.partition, record.offset] >= ATTEMPTS:
                raise KeyError("never") from None
            raise

    def _check_the_end(self):
        super()._check_the_end()
        for which, letter in self._letters():
            assert bytes(letter.value) in (b"%d" % ALWAYS, b"no number"), f"the sound record {which} was given up"


def run_outage_seed(seed):
    run_dead_letter_seed(seed, Outage)
