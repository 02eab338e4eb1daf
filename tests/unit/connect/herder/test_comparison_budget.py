"""A comparison reads no faster than the worker allows."""

import pytest
import trio

from barnabas.connect.herder.comparer import _Budget
from barnabas.connect.runtime.verify.comparison import Progress


async def test_the_rows_of_both_sides_count_and_a_pause_saves_up_one_second(autojump_clock):
    budget = _Budget(100)
    await trio.sleep(50)
    for step in "reading t", "comparing t":
        for rows in 500, 1000:
            await budget.spend(Progress(step, rows))
    assert trio.current_time() == pytest.approx(50 + 19)
