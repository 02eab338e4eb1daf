"""The oracle of `make copies` tells a changed value from another form of the same one."""

from decimal import Decimal

import pytest

from tests.support.connect.copies.column_types import POSTGRES
from tests.support.connect.copies.meanings import DAY, Micros, same


@pytest.mark.parametrize(
    ("type", "original", "right", "wrong"),
    [
        ("date", "2025-01-13", Micros(20101 * DAY), "2002-01-01"),
        ("date", "2025-01-13", "2025-01-13 00:00:00", 20101),
        ("date", "0044-03-15 BC", "-0043-03-15", "0044-03-15"),
        ("date", None, None, "1970-01-01"),
        ("timestamptz", "2025-01-13 10:00:00+00", "2025-01-13T15:45:00+05:45", "2025-01-13 15:45:00"),
        ("time", "00:00:00.000001", Micros(1), "00:00:00"),
        ("interval", "P1M", "1 mon", 30 * DAY),
        ("bit(16)", "0000000100000010", 258, 513),
        ("bigint", 2**53 + 1, Decimal(2**53 + 1), float(2**53)),
        ("numeric(9,2)", Decimal("6.00"), "6", "Alg="),
        ("real", 1.2345678, 1.2345677614212036, 1.23457),
        ("bytea", b"tea", "\\x746561", b"dGVh"),
        ("boolean[]", [None, True], "{NULL,t}", [False, True]),
        ("boolean[]", [], "[]", None),
        ("jsonb", "[0.10000000000000000001]", "[ 0.10000000000000000001 ]", "[0.1]"),
    ],
)
def test_forms_and_changes(type, original, right, wrong):
    assert same(POSTGRES[type], original, right)
    assert not same(POSTGRES[type], original, wrong)
