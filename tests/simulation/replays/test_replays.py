"""Known ways to get a wrong result, each beside the same case without its cause."""

import pytest

from tests.simulation.replays.case import Case
from tests.simulation.replays.run import run_case
from tests.simulation.replays.steps import (
    Deduplicate,
    HandOverLatest,
    Latest,
    LookUp,
    LookUpTotal,
    Pair,
    Read,
    Rekey,
    Topic,
)
from tests.simulation.replays.summaries import Summarise, Window

COUNT = Summarise("k", ("COUNT(*)",), Window("tumbling", 20_000, grace=2000))


@pytest.mark.costly
@pytest.mark.parametrize("partitions", [1, 4])
def test_a_window_counts_all_rows_to_which_an_earlier_query_gave_new_keys(partitions):
    run_case(Case("sql", (Read(Topic("stream", partitions)), Rekey("a", partitions), COUNT)))


@pytest.mark.costly
@pytest.mark.parametrize("by", ["k", "a"])
@pytest.mark.parametrize("language", ["python", "sql"])
def test_a_join_finds_the_tables_row_of_the_records_time(language, by):
    run_case(Case(language, (Read(Topic("stream", 4)), LookUp(Topic("table", 4), "LEFT", by))))


@pytest.mark.costly
@pytest.mark.parametrize(("language", "kind"), [("python", "table"), ("sql", "table"), ("sql", "stream")])
def test_so_it_does_in_an_aggregate(language, kind):
    run_case(Case(language, (Read(Topic("stream", 2)), LookUpTotal(Topic(kind, 2), "k")), rows=60))


@pytest.mark.parametrize("partitions", [1, 4])
def test_the_deduplicator_drops_all_repeats_after_a_new_key(partitions):
    run_case(Case("python", (Read(Topic("stream", partitions)), Deduplicate("id", 60_500))))


@pytest.mark.costly
@pytest.mark.parametrize("partitioner", ["murmur2_random", "consistent_random"])
@pytest.mark.parametrize("language", ["python", "sql"])
def test_a_join_of_topics_from_any_partitioner_is_right_or_names_the_cure(language, partitioner):
    join = LookUp(Topic("fixed", 4, partitioner), "LEFT", "b")
    run_case(Case(language, (Read(Topic("stream", 4, partitioner)), join)))


@pytest.mark.parametrize("future", [False, True])
def test_a_row_from_the_future_closes_no_window(future):
    run_case(Case("sql", (Read(Topic("stream", 4)), COUNT), future=future))


@pytest.mark.costly
@pytest.mark.parametrize("other", [None, Topic("stream", 3)], ids=["alone", "joined"])
@pytest.mark.parametrize(("language", "kind"), [("sql", Latest), ("python", Latest), ("python", HandOverLatest)])
def test_time_decides_in_a_table_over_a_stream_with_new_keys(language, kind, other):
    run_case(Case(language, (Read(Topic("stream", 3)), kind("a", 3, other)), rows=60))


@pytest.mark.costly
@pytest.mark.parametrize(("how", "by"), [("INNER", "k"), ("FULL OUTER", "a")])
def test_a_stream_that_is_written_ahead_of_its_partner_makes_no_row_late(how, by):
    pair = Pair(Topic("stream", 2), how, by, by, 30_000, 30_000, 0)
    run_case(Case("sql", (Read(Topic("stream", 2)), pair, COUNT), rows=60, backlog=0.2, ahead="in1", head_start=1))


def test_time_waits_for_partitions_that_are_added():
    latest = Summarise("a", ("COUNT(*)", "LATEST_BY_OFFSET(n)"), COUNT.window)
    run_case(Case("sql", (Read(Topic("stream", 2)), latest), rows=60, backlog=0.0, added=2))
