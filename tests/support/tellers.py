"""A load of transactions that shows whether a backup's moment has each of them whole.

Each transaction of a teller writes one record to every partition, and commits the number of its transactions as the
offset of its group. Every fifth is aborted.
"""

from collections import Counter
from contextlib import suppress

import trio

from barnabas.client.groups.committed import NOBODY
from barnabas.client.producer import Producer
from barnabas.protocol.records.batch import end_txn_marker

PARTITIONS = 3


class _ChangedMindError(Exception):
    pass


class Tellers:
    """A transaction that fails raises its error from `work`."""

    def __init__(self, topic, count, pause=0.0):
        self.topic, self._pause = topic, pause
        self.committed = {f"{topic}-teller-{number}": 0 for number in range(count)}
        self.longest_commit = 0.0

    async def work(self, client, name, **settings):
        async with Producer(client, transactional_id=name, linger=0, **settings) as producer:
            aborts = 0
            while True:
                with suppress(_ChangedMindError):
                    async with producer.transaction():
                        for number in range(PARTITIONS):
                            await producer.send(self.topic, name.encode(), partition=number, timestamp=1)
                        await producer.send_offsets_of(name, NOBODY, {(self.topic, 0): self.committed[name] + 1})
                        if aborts < self.committed[name] // 4:
                            aborts += 1
                            raise _ChangedMindError
                        began = trio.current_time()
                    self.longest_commit = max(self.longest_commit, trio.current_time() - began)
                    self.committed[name] += 1
                await trio.sleep(self._pause)

    def check(self, logs, groups, confirmed):
        """`logs` has each partition's batches up to the moment. `confirmed` is `committed` from before it."""
        counts = [_committed(batches) for batches in logs]
        offsets = {group.name: each.offset for group in groups for each in group.offsets}
        for name, least in confirmed.items():
            found, offset = [each[name] for each in counts], offsets.get(name, 0)
            assert set(found) == {offset}, f"half a transaction: {name} has {found} records and the offset {offset}"
            assert offset >= least, f"the moment has {offset} of the {least} transactions that {name} had committed"


def _committed(batches):
    committed, pending = Counter(), {}
    for batch in batches:
        for record in batch.records():
            if not batch.is_control:
                pending.setdefault(batch.producer_id, []).append(bytes(record.value).decode())
            elif (ended := pending.pop(batch.producer_id, ())) and end_txn_marker(record).commit:
                committed.update(ended)
    return committed
