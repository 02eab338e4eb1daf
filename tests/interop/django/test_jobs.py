"""A job's JSON takes shortcuts. It must still accept, refuse and change the same values as Django."""

import json
from collections import deque
from datetime import UTC, datetime
from decimal import Decimal
from math import inf, nan
from types import MappingProxyType

import pytest

from tests.support.django_shop.running import NEEDS_DJANGO_6

pytestmark = NEEDS_DJANGO_6
NOW = datetime(2027, 1, 1, tzinfo=UTC)


def job_with(value):
    from barnabas.django.jobs import Job

    return Job("0" * 32, "shop.tasks.echo", "default", [value], {}, NOW, NOW)


@pytest.mark.parametrize(
    "value",
    [
        nan,
        -inf,
        -0.0,
        10**30 + 1,
        "é😀",
        "\udc00",
        "\\u",
        b"a",
        {b"a": 1},
        {1: 2},
        deque([MappingProxyType({"a": ()})]),
    ],
    ids=ascii,
)
def test_an_argument_arrives_as_django_normalizes_it(value):
    from django.utils.json import normalize_json

    job, expected = job_with(value), json.loads(json.dumps(normalize_json([value])))
    assert job.text.isascii()
    assert ascii(job.decode(job.text).args) == ascii(job.decode(job.as_record()).args) == ascii(expected)


@pytest.mark.parametrize("value", [NOW, Decimal(1), {1}, b"\xff", {(1,): 2}], ids=ascii)
def test_what_django_refuses_is_refused(value):
    with pytest.raises((TypeError, ValueError), match=r"Unsupported|unhashable"):
        job_with(value).as_record()
