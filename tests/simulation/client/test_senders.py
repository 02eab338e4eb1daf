"""A sender without settings loses nothing unnoticed."""

import pytest

from tests.simulation.client import senders
from tests.simulation.client.defaults import run


@pytest.mark.parametrize("story", [senders.flush_after_a_refusal, senders.misspelt_key])
def test_a_sender_is_told_of_its_losses(story):
    run(story)
