"""The times that people type for a moment in the past."""

import pytest

from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_datetime
from barnabas.operations.past_times import parse_past_time

NOW = parse_datetime("2027-03-02 23:30")


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("2027-03-01 09:00", "2027-03-01 09:00"),
        ("2027-03-01 9:00 UTC", "2027-03-01 09:00"),
        ("2027-03-01T09:00:00.5+01:00", "2027-03-01 08:00:00.5"),
        ("2027-03-01", "2027-03-01 00:00"),
        ("9:15", "2027-03-02 09:15"),
        ("Yesterday at 09:00", "2027-03-01 09:00"),
        ("yesterday 09:00 +01:00", "2027-03-02 08:00"),
        ("today 00:15:30 +01:00", "2027-03-02 23:15:30"),
        ("now", "2027-03-02 23:30"),
        ("2h", "2027-03-02 21:30"),
        ("PT30M", "2027-03-02 23:00"),
        ("1h30m ago", "2027-03-02 22:00"),
        ("1 hour 5 minutes ago", "2027-03-02 22:25"),
        ("2 weeks ago", "2027-02-16 23:30"),
    ],
)
def test_a_time(text, meant):
    assert parse_past_time(text, "--at", NOW) == parse_datetime(meant)


@pytest.mark.parametrize(
    "text", ["01/03/2027", "1.3.2027", "yesterday", "9", "09:00 CST", "6M", "6m", "1 2h", "25:00", "ago", ""]
)
def test_a_time_with_several_meanings_or_none_is_refused(text):
    with pytest.raises(InvalidInput, match=r"--at .* is not a time with one meaning"):
        parse_past_time(text, "--at", NOW)


def test_a_time_in_the_future_is_refused_because_it_may_be_a_local_one():
    with pytest.raises(InvalidInput, match="it is 2027-03-02 23:30 UTC now"):
        parse_past_time("23:45", "--at", NOW)
