"""The forms that operations accept for their arguments, and the errors that they raise."""

from __future__ import annotations

import copy
import pickle
from datetime import UTC, datetime, timedelta

import pytest
import trio

from barnabas.client import ConfigurationError
from barnabas.operations import api as operations
from barnabas.operations.api import Target
from barnabas.operations.arguments import selected

NO_CLUSTER = None
"""A wrong argument is refused before the cluster is asked."""


@pytest.mark.parametrize(
    ("given", "milliseconds"),
    [
        (datetime(2026, 1, 31, 12, tzinfo=UTC), 1_769_860_800_000),
        (1.7e12, 1_700_000_000_000),
        (datetime(1970, 1, 1, tzinfo=UTC) - timedelta(milliseconds=1), 0),
    ],
)
def test_a_time_becomes_milliseconds(given, milliseconds):
    point = Target(given).point
    assert (point, type(point)) == (milliseconds, int)


@pytest.mark.parametrize(
    "given",
    [
        {},
        {"point": "earliest", "shift": 2},
        {"point": "Earliest"},
        {"point": -1},
        {"point": timedelta(hours=1)},
        {"offset": "5"},
        {"shift": True},
        {"places": {"orders": 5}},
    ],
    ids=str,
)
def test_a_target_that_is_unclear_is_refused(given):
    with pytest.raises(ConfigurationError):
        Target(**given)


@pytest.mark.parametrize(
    ("wanted", "plain"),
    [
        ("orders", {"orders": []}),
        (["a", "b"], {"a": [], "b": []}),
        ({"orders": 0}, {"orders": [0]}),
        ({"orders": (2, 0, 2)}, {"orders": [2, 0]}),
        ((), {}),
    ],
)
def test_partitions_are_selected(wanted, plain):
    assert selected(wanted) == plain


@pytest.mark.parametrize(
    ("call", "text"),
    [
        (lambda: operations.reset_offsets(NO_CLUSTER, "g", "earliest", execute=True), "target must be a Target"),
        (lambda: operations.plan_trim(NO_CLUSTER, {}, Target("latest")), "must name the topics"),
        (lambda: operations.plan_trim(NO_CLUSTER, "orders", Target(shift=1)), "cannot be a shift"),
        (lambda: operations.plan_trim(NO_CLUSTER, {"orders": None}, Target("latest")), "a whole number"),
        (lambda: operations.drain(NO_CLUSTER, 3, rate=0), "rate must be at least 1"),
        (lambda: operations.drain(NO_CLUSTER, 3, rate="20MB"), "rate must be a whole number"),
        (lambda: operations.generate_plan(NO_CLUSTER, [1], replication_factor=0), "must be at least 1"),
    ],
)
def test_a_wrong_argument_is_refused_at_once(call, text):
    with pytest.raises(ConfigurationError, match=text):
        trio.run(call)


def test_a_plan_file_is_named_by_a_string(tmp_path):
    file, plan = str(tmp_path / "plan.json"), {("orders", 0): (1, 2)}
    operations.save_plan(file, plan)
    assert operations.read_plan_with_directories(file) == (plan, {})


@pytest.mark.parametrize(
    "error",
    [operations.TooFewBrokers(3, 2), operations.MovesInProgress(3), operations.NothingCommitted()],
    ids=repr,
)
def test_an_error_can_be_pickled_and_copied(error):
    for twin in (pickle.loads(pickle.dumps(error)), copy.copy(error)):
        assert (type(twin), str(twin), vars(twin)) == (type(error), str(error), vars(error))
