"""Groups outlast a pause of their coordinator, also one after which it leads anew."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.standing_still import FENCED, PAUSE, outlast


@pytest.mark.parametrize("pause", [PAUSE, FENCED])
@pytest.mark.parametrize("seed", seeds(0, proof=[1, 2]))
def test_who_lives_keeps_what_it_has_and_who_is_gone_is_not_waited_for(seed: int, pause: float) -> None:
    outlast(seed, pause)
