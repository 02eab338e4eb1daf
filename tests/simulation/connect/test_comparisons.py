"""A table says "in sync" only after a comparison, and its repairs end."""

from collections import Counter

from tests.simulation.connect.comparisons import run_seed


def test_tables_keep_their_promises():
    counts = sum(map(run_seed, range(3)), Counter())
    assert counts.keys() == {"equal tables", "differences", "repairs", "failed comparisons"}
