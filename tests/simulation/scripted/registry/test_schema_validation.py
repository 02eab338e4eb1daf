"""Records with a wrong schema are refused while the registry comes and goes."""

from __future__ import annotations

from tests.simulation.scripted.registry import schema_validation


def test_only_records_with_the_right_schema_are_written() -> None:
    schema_validation.run_seed(1)
