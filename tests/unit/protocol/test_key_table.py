"""The compiled table of keys does what its twin does, within its memory."""

import gc
import sys
import tracemalloc

import pytest

from barnabas.protocol.records import _compiled, _key_table, key_table
from tests.support.protocol import key_table_fuzz
from tests.support.protocol.key_table_fuzz import SOURCE, run_seed
from tests.support.protocol.sanitizers import fuzz


def records(keys):
    count = len(keys)
    return _compiled.encode((0,) * count, tuple(keys), (b"",) * count, ((),) * count, 0), count


def test_both_agree():
    for seed in range(200):
        run_seed(_key_table, seed)


def test_every_bit_of_a_key_and_its_length_count():
    batch = records([(1 << bit >> 1).to_bytes(size) for size in range(26) for bit in range(8 * size + 1)])
    table = _key_table.KeyTable(1 << 20, bytes(16))
    table.put(*batch, 1, 0)
    assert all(table.choose(*batch, 1, 0, 0, False)[2][0])
    assert not any(table.choose(*batch, 0, 0, 0, False)[2][0])


@pytest.mark.long
@pytest.mark.parametrize(
    ("module", "key_bytes"), [(_key_table, 4), (_key_table, 300), *((key_table, n) for n in (4, 24, 25, 63, 64, 300))]
)
def test_it_takes_no_more_memory_than_it_may_even_while_it_grows(module, key_bytes):
    def batch(first):
        return records([number.to_bytes(key_bytes) for number in range(first, first + 50)])

    limit, count = 1 << 20, 0
    tracemalloc.start()
    try:
        table = module.KeyTable(limit, bytes(16))
        assert tracemalloc.get_traced_memory()[0] < limit / 20
        while table.put(*batch(count), (1 << 40) + count, 0)[2][1]:
            count += 50
        assert 0.4 * limit < tracemalloc.get_traced_memory()[1] <= limit
    finally:
        tracemalloc.stop()
    assert table.utilization() == 1
    assert table.put(*batch(0), 1 << 41, 0)[2] == ((1 << 41) + 49, True), "known keys need no room"


@pytest.mark.long
def test_no_call_keeps_memory():
    def blocks_after(seeds):
        for seed in range(seeds):
            run_seed(_key_table, seed)
        gc.collect()
        return sys.getallocatedblocks()

    before = blocks_after(50)
    assert blocks_after(400) - before < 150


@pytest.mark.costly
@pytest.mark.long
def test_the_sanitizers_find_nothing():
    done = fuzz(key_table_fuzz.__file__, SOURCE, 1, 200)
    assert done.stdout.endswith("200 seeds from 1 on passed\n"), done.stderr + done.stdout[-20:]
