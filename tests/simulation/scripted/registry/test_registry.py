"""Nodes of a schema registry write at the same time, while everything dies."""

from __future__ import annotations

import pytest

from tests.simulation.scripted.registry import one_registry, registry


@pytest.mark.costly
def test_no_id_is_given_out_twice() -> None:
    registry.run_seed(1, seconds=5.0)


def test_a_node_shows_a_change_that_it_has_answered() -> None:
    one_registry.read_after_a_change(1)


def test_a_commit_whose_answer_is_lost_happens_once() -> None:
    one_registry.lose_an_answer(1)


def test_the_log_may_grow_while_a_node_asks_for_its_end() -> None:
    one_registry.write_while_a_node_catches_up(1)


def test_a_long_schema_is_compared_with_what_was_written_meanwhile() -> None:
    one_registry.write_before_a_long_schema(1)


def test_a_node_follows_the_rules_and_references_that_another_one_changed() -> None:
    one_registry.change_what_another_node_knows(1)
