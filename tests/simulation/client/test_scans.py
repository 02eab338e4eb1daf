"""Scans under faults, and deliberate bugs that must each break their own check."""

import pytest

from barnabas.client import Consumer
from barnabas.frames import fetching
from barnabas.frames.selection import Extent
from tests.simulation.client.scans import run_scans
from tests.support.deliberate_bugs import assert_found


@pytest.mark.parametrize("seed", [1, *(pytest.param(each, marks=pytest.mark.proof) for each in range(2, 10))])
def test_scans_keep_their_promises(seed):
    run_scans(seed)


def _uncommitted(cluster, settings):
    return Consumer(cluster, auto_offset_reset="none", isolation_level="read_uncommitted")


def _resetting(cluster, settings):
    return Consumer(cluster, auto_offset_reset="earliest", isolation_level="read_committed")


async def _silence_ends(reading):
    columns = await reading._consumer.read_columns(max_wait=1.0)
    return columns and (reading._extent.in_time(columns) or await _silence_ends(reading))


BUGS = {
    "a scan reads aborted records": (fetching, "consumer_for", _uncommitted, "aborted"),
    "a scan skips deleted records": (fetching, "consumer_for", _resetting, "lacks"),
    "silence ends a reading": (fetching.Pass, "next", _silence_ends, "lacks"),
    "offsets alone choose by time": (Extent, "in_time", lambda extent, columns: columns, "another time"),
}


@pytest.mark.costly
@pytest.mark.mutant
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_breaks_its_check(bug, monkeypatch):
    *patch, check = BUGS[bug]
    monkeypatch.setattr(*patch)
    assert_found(check, run_scans, first=1)
