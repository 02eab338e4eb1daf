"""Java's date patterns."""

import pytest

from barnabas.java.dates import DatePattern
from barnabas.java.times import zone
from barnabas.sql.errors import EvaluationError
from barnabas.sql.types.text import format_timestamp

# What DateTimeFormatter of Java 17 wrote for a moment in the US locale, and the moment that it read back, if any.
FROM_JAVA = [
    (
        "yyyy-MM-dd'T'HH:mm:ss.SSSXXX",
        "America/Los_Angeles",
        762949041686,
        "1994-03-06T02:17:21.686-08:00",
        762949041686,
    ),
    ("yyyyMMddHHmmssSSS", "Europe/Oslo", 1573858024333, "20191115234704333", 1573858024333),
    ("yy/M/d h:m:s a", "UTC", 1102600582220, "04/12/9 1:56:22 PM", 1102600582000),
    (
        "EEE, d MMM yyyy HH:mm:ss Z",
        "America/Los_Angeles",
        1828139961606,
        "Mon, 6 Dec 2027 16:39:21 -0800",
        1828139961000,
    ),
    ("EEEE MMMM dd uuuu G kk KK", "Europe/Oslo", 665801050947, "Wednesday February 06 1991 AD 01 01", 665798400000),
    ("yyyy-DDD HH:mm z", "UTC", 550572246629, "1987-164 08:44 UTC", 550572240000),
    (
        "yyyy-MM-dd HH:mm zzzz",
        "America/Los_Angeles",
        735111631062,
        "1993-04-17 22:40 Pacific Daylight Time",
        735111600000,
    ),
    ("yyyy-MM-dd HH:mm VV", "Europe/Oslo", 1248364223741, "2009-07-23 17:50 Europe/Oslo", 1248364200000),
    ("yyyy-MM-dd HH:mm O", "UTC", 998055458637, "2001-08-17 13:37 GMT", 998055420000),
    ("yyyy-MM-dd HH:mm OOOO", "America/Los_Angeles", 1810366985364, "2027-05-15 00:43 GMT-07:00", 1810366980000),
    ("YYYY-ww-e HH:mm X", "Europe/Oslo", 1735603200000, "2025-01-3 01:00 +01", 1735603200000),
    ("yyyy-MM-dd[ HH:mm[:ss]] xx", "UTC", 1456889908508, "2016-03-02 03:38:28 +0000", 1456889908000),
    (
        "Q QQQ QQQQ W D A n N",
        "America/Los_Angeles",
        1749651096062,
        "2 Q2 2nd quarter 2 162 25896062 62000000 25896062000000",
        None,
    ),
    ("y.M.d H.m.s.SSSSSS ZZZZZ", "Europe/Oslo", 1644831857996, "2022.2.14 10.44.17.996000 +01:00", 1644831857996),
    ("hh 'o''clock' a, ''yy x XX ZZZZ", "UTC", 1355950299169, "08 o'clock PM, '12 +00 Z GMT", None),
]


@pytest.mark.parametrize(("pattern", "region", "millis", "text", "read"), FROM_JAVA)
def test_a_pattern_writes_and_reads_as_in_java(pattern, region, millis, text, read):
    assert DatePattern(pattern).format(millis, zone(region)) == text
    if read is not None:
        assert DatePattern(pattern).parse_millis(text, zone(region)) == read


@pytest.mark.parametrize(
    ("pattern", "text", "moment"),
    [
        ("MMM yyyy", "FEB 2024", "2024-02-01T00:00"),
        ("yyyy-MM-dd", "2023-02-31", "2023-02-28T00:00"),
        ("yyyy-MM-dd HH:mm", "2023-12-31 24:00", "2024-01-01T00:00"),
        ("yyyy-MM-dd[ HH:mm]", "2024-03-09", "2024-03-09T00:00"),
        ("yMMdd", "20240309", "2024-03-09T00:00"),
        ("h:mm a", "12:30 am", "1970-01-01T00:30"),
        ("yyyy-MM-dd HH z", "2024-07-01 05 PST", "2024-07-01T12:00"),
        ("yyyy-MM-dd HH:mm VV", "2024-10-27 02:30 Europe/Oslo", "2024-10-27T00:30"),
    ],
)
def test_reading_fills_in_what_the_text_leaves_open(pattern, text, moment):
    assert format_timestamp(DatePattern(pattern).parse_millis(text)) == f"{moment}:00.000"


@pytest.mark.parametrize(
    ("pattern", "text", "cause"),
    [
        ("yyyy-MM", "2024-13", "beyond the range"),
        ("yyyy-MM", "2024-3", "does not match"),
        ("yyyy", "2024 ", "does not match"),
        ("yyyy-DDD", "2023-366", "only 365 days"),
        ("EEE yyyy-MM-dd", "Mon 2024-03-09", "does not agree"),
        ("HH:mm", "24:01", "hour 24"),
        ("yyyyTHH", "", "T has no meaning"),
        ("'open", "", "stray '"),
        ("[d]" * 150 + "-", "1" * 300, "does not match"),
        ("d" * 501, "", "at most 500"),
    ],
)
def test_a_bad_pattern_or_text_fails_with_its_cause(pattern, text, cause):
    with pytest.raises(EvaluationError, match=cause):
        DatePattern(pattern).parse_millis(text)
