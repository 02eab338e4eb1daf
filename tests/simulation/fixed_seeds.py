"""The seeds that pytest runs."""

from collections.abc import Iterable

import pytest


def seeds(*in_ci: int, proof: Iterable[int]) -> list[object]:
    """For `parametrize`. CI needs a second seed only where that seed chooses another behaviour."""
    return [*in_ci, *(pytest.param(seed, marks=pytest.mark.proof) for seed in proof)]
