"""Times without a zone are UTC, wherever the command runs."""

from __future__ import annotations

import time
from collections.abc import Iterator
from zoneinfo import ZoneInfo

import pytest

from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_datetime


@pytest.fixture(params=["UTC", "America/New_York", "Asia/Kolkata"], autouse=True)
def machine(request: pytest.FixtureRequest) -> Iterator[None]:
    """One somewhere in the world."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", request.param)
        time.tzset()
        yield
    time.tzset()


@pytest.mark.parametrize(
    ("text", "ms"),
    [
        ("2026-01-31T12:00:00", 1769860800000),
        ("2026-01-31T12:00:00.001", 1769860800001),
        ("2026-01-31T12:00:00Z", 1769860800000),
        ("2026-01-31T13:00:00+01:00", 1769860800000),
        ("2026-01-31T07:00:00.000-0500", 1769860800000),
        (" 2026-01-31 12:00 ", 1769860800000),
        ("2026-01-31 13:00:00.001 +01:00", 1769860800001),
        ("2026-01-31 12:00:00.001 UTC", 1769860800001),
        ("2026-01-31", 1769817600000),
        ("1969-12-31T23:59:59.999", 0),
    ],
)
def test_a_time(text: str, ms: int) -> None:
    assert parse_datetime(text) == ms


def test_what_is_no_time_is_refused() -> None:
    with pytest.raises(
        InvalidInput, match=r"--since '31\.01\.2026' is not a time such as 2026-01-31T12:00:00 \(UTC\) or"
    ):
        parse_datetime("31.01.2026", "--since")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("2026-03-29 02:30", "does not exist in Europe/Oslo"),
        ("2026-10-25 02:30", "occurs twice in Europe/Oslo"),
        ("20260131+01:00", "is not a time"),
        ("2026-01-31 13.30", "is not a time"),
        ("1701011200000", "is not a time"),
        ("2026-01-31+01:00", "is not a time"),
    ],
)
def test_a_time_that_could_be_misread_is_refused(text: str, reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        parse_datetime(text, zone=ZoneInfo("Europe/Oslo"))
