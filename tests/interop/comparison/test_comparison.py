"""The same requests to Apache Kafka and to Barnabas: every answer must be the same, or differ for a written reason."""

from __future__ import annotations

import pytest

from tests.interop.comparison.case import Case, all_cases
from tests.interop.comparison.conftest import Sides
from tests.interop.comparison.verdict import compare


@pytest.mark.parametrize("case", all_cases(), ids=str)
def test_answers_are_the_same(case: Case, sides: Sides, request: pytest.FixtureRequest) -> None:
    compare(case, *sides, request)
