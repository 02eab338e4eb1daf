"""A streams application on Apache Kafka gives exact sums, although its processes are killed."""

import pytest

from tests.support.streams.kills import check_sums_under_kills


@pytest.mark.costly
def test_sums_are_exact_although_processes_are_killed(kafka_of_one, tmp_path):
    check_sums_under_kills(kafka_of_one.bootstrap, tmp_path)
