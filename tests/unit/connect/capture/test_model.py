"""Incremental snapshots keep a copy right in a seeded model, and the model finds each deliberate bug."""

import inspect
import sys
import textwrap

import pytest

from barnabas.connect.connectors.capture.incremental.merge import Merge
from barnabas.connect.connectors.capture.incremental.snapshots import Snapshots
from tests.support.connect.debezium import snapshot_model

BUGS = {
    "the log is taken for visible": (Merge, "may_read", "not self._passed and ", ""),
    "earlier writers are forgotten": (Merge, "may_read", " and not self.awaits_writers", ""),
    "a chunk follows a newer change": (Merge, "before_change", "return self._release()", "return None"),
    "a chunk precedes an older change": (Merge, "before_change", "self.held.view.includes(mark)", "False"),
    "a chunk does not wait": (Merge, "reached", "self.held.view.ends_by(position)", "True"),
    "a failed poll counts": (Snapshots, "roll_back", "self._settled", "self._state"),
    "a chunk outlives its stream": (Snapshots, "connect", "Merge()", "self._merge"),
    "a chunk outlives a pause": (Snapshots, "_announce", "Merge()", "self._merge"),
    "a repeated command counts": (Snapshots, "_hear", "signal.id not in self._state.reports", "True"),
    "a cursor outlives its order": (snapshot_model, "next_range", " and cursor.order == ranges.order", ""),
    "ties are cut": (snapshot_model, "next_range", "return rows,", "return rows[:size],"),
}


def run(seeds):
    for seed in range(seeds):
        try:
            snapshot_model.Run(seed).check()
        except AssertionError as error:
            error.add_note(f"seed {seed}")
            raise


@pytest.mark.parametrize("seeds", [200, pytest.param(3000, marks=pytest.mark.proof)])
def test_the_copy_equals_the_source_and_no_row_is_stale(seeds):
    run(seeds)


@pytest.mark.parametrize(("owner", "name", "right", "wrong"), BUGS.values(), ids=BUGS)
def test_the_model_finds(monkeypatch, owner, name, right, wrong):
    function = getattr(owner, name)
    source, names = textwrap.dedent(inspect.getsource(function)), dict(vars(sys.modules[function.__module__]))
    assert source.count(right) == 1
    exec(source.replace(right, wrong), names)
    monkeypatch.setattr(owner, name, names[name])
    with pytest.raises(AssertionError, match=r"differs|back in time|twice"):
        run(3000)
