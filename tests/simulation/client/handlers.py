"""The conversation of `dead_letters`, with `Consumer.run`. It has two more checks: key order, and concurrency."""

from tests.simulation.client.dead_letters import SOURCE, Conversation, run_dead_letter_seed

CONCURRENCY = 4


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
