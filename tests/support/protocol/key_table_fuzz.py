"""Fuzzes the compiled table of keys under the sanitizers, and compares every result with its twin's.

    python -m tests.support.protocol.key_table_fuzz FIRST_SEED SEEDS

Each seed fills a table from some batches, valid and damaged, and then lets it choose among their records.
"""

from pathlib import Path
from random import Random

from barnabas.protocol.records import key_table, loops
from tests.support.protocol import sanitizers
from tests.support.protocol.record_fuzz import EDGES, damaged, outcome
from tests.support.protocol.sanitizers import exact

SOURCE = Path(key_table.__file__).with_name("_key_table.c")
KEY_BYTES = 56
SIMILAR_KEYS = [None, *(bytes(size) + end for size in (0, 1, 6, 7, 8, 15, 63, 256) for end in (b"", b"\1", b"\x80"))]


class _Twin(key_table.KeyTable):
    """It is full when the compiled one is."""

    def _capacity(self, longest):
        return max(self._max_bytes // KEY_BYTES, 1)


def _batch(chance):
    count = chance.choice([0, 1, 2, 3, 8, 30]) if chance.random() < 0.97 else 1000
    keys = tuple(chance.choice([chance.choice(SIMILAR_KEYS), b"%d" % chance.randrange(count)]) for _ in range(count))
    values = tuple(chance.choices([None, b"", b"value"], k=count))
    data = loops.encode(tuple(chance.choices(EDGES, k=count)), keys, values, ((),) * count, 0)
    return (
        exact(data if chance.random() < 0.7 else damaged(chance, data)),
        count if chance.random() < 0.8 else chance.choice([-1, count - 1, count + 1, (1 << 31) - 1]),
        chance.randrange(40) if chance.random() < 0.9 else chance.choice(EDGES),
    )


def run_seed(compiled, seed):
    chance = Random(seed)
    max_bytes = KEY_BYTES * chance.choice([-1, 1, 5, 300, 1 << 20])
    table, twin = compiled.KeyTable(max_bytes, chance.randbytes(16)), _Twin(max_bytes, bytes(16))
    batches = [_batch(chance) for _ in range(4)]
    for batch in batches:
        arguments = (*batch, chance.choice([0, chance.randrange(40)]))
        assert outcome(table.put, *arguments) == outcome(twin.put, *arguments), arguments
        assert table.utilization() == twin.utilization()
    for batch in batches:
        arguments = (*batch, chance.choice(EDGES), chance.randrange(60), chance.random() < 0.5)
        assert outcome(table.choose, *arguments) == outcome(twin.choose, *arguments), arguments


if __name__ == "__main__":
    sanitizers.main(__file__, SOURCE, run_seed)
