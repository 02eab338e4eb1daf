"""Cases of silence that the simulation of hosts does not meet. Node 1 is the controller, and has lost broker 2."""

import pytest

from barnabas.controller.state.suspicions import Suspicions


@pytest.mark.parametrize(("hears", "silent"), [(None, None), ([2], None), ([], 2)])
def test_a_broker_that_does_not_say_whom_it_hears_may_hear_everyone(hears, silent):
    suspicions = Suspicions(1)
    for broker in 1, 2, 3:
        suspicions.inherit(broker, 0)
    suspicions.reported(1, [3], [2])
    suspicions.reported(3, hears, [])
    for now in 0.3, 0.8, 1.3, 1.8:
        suspicions.fetched(3, now)
    assert suspicions.next_silent(2) == silent


def test_flapping_is_forgiven():
    suspicions = Suspicions(1)
    suspicions.inherit(2, 0)
    for now in 10, 20:
        suspicions.fell_silent(2, now)
        suspicions.unfenced(2, now + 5)
    assert suspicions.on_probation(25) == {2: 55}
    suspicions.unfenced(2, 1000)
    assert suspicions.on_probation(1000) == {}


def test_a_second_silence_counts_although_it_is_too_short_for_fencing():
    suspicions = Suspicions(1)
    suspicions.inherit(2, 0)
    suspicions.fell_silent(2, 1.5)
    for halves in range(13):
        suspicions.fetched(3, halves / 2)
        if halves in (5, 6, 12):
            assert suspicions.on_probation(halves / 2) == {}
            suspicions.fetched(2, halves / 2)
    assert suspicions.on_probation(6) == {2: 36}
