"""See `takeover`."""

from tests.simulation.scripted import takeover


def test_a_takeover_deletes_no_record() -> None:
    takeover.run_seed(1)
