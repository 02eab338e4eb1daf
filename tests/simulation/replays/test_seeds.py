"""Some drawn cases. `make simulate KIND=replays` runs more."""

from dataclasses import replace

import pytest

from tests.simulation.replays.case import Case
from tests.simulation.replays.drawing import drawn
from tests.simulation.replays.run import run_case
from tests.simulation.replays.shapes import shaped
from tests.simulation.replays.standard import standard


@pytest.mark.costly
@pytest.mark.parametrize("seed", [22, 27, 42, 60, 147, 156])
def test_the_final_result_is_that_of_a_batch_query(seed):
    run_case(drawn(seed))


@pytest.mark.costly
@pytest.mark.parametrize("seed", [35, 87])
def test_so_it_is_with_one_partition_and_no_faults(seed):
    run_case(drawn(seed, plain=True))


@pytest.mark.costly
@pytest.mark.parametrize("seed", [3, 4, 13, 14, 21, 29, 35, 55, 87])
def test_so_it_is_for_input_that_is_out_of_order_unless_rows_are_counted_as_late(seed):
    run_case(shaped(seed))


@pytest.mark.costly
@pytest.mark.parametrize("seed", [0, 4, 5, 6, 8, 16, 19])
def test_so_it_is_for_subqueries_and_distinct(seed):
    run_case(standard(seed))


@pytest.mark.costly
@pytest.mark.parametrize("seed", [76, 139])
def test_silence_closes_the_windows_behind_an_aggregate_and_a_filter(seed, monkeypatch):
    monkeypatch.setattr(Case, "silence", 10)
    *earlier, last = (case := standard(seed)).steps
    run_case(replace(case, steps=(*earlier, replace(last, without_closing="WHERE k"))))


@pytest.mark.costly
def test_so_it_is_if_a_joins_slower_stream_is_written_during_a_survey():
    run_case(replace(drawn(119), head_start=0))


@pytest.mark.costly
def test_so_it_is_if_a_short_route_stalls_while_a_long_one_goes_on():
    run_case(drawn(600491))


@pytest.mark.costly
def test_so_it_is_if_a_held_result_leaves_between_two_surveys():
    run_case(drawn(421))
