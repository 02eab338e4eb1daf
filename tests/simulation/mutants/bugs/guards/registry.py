"""Bugs in the schema registry."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from barnabas.registry import compatibility
from barnabas.registry.decisions import search
from barnabas.registry.formats.library import Library
from barnabas.registry.log.reader import LogReader
from barnabas.service.topic_log import Cursor, Follower
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.scripted.registry import one_registry, registry


async def _own_id(original: Callable[..., Any], log: Follower, decide: Any) -> Any:
    """Nobody ends the transactions of others."""
    vars(log)["_transactional_id"] = log._cluster.client_id
    return await original(log, decide)


async def _do_not_wait(*_: object) -> None:
    """As if the records had come back."""


async def _decide_again(original: Callable[..., Any], log: Follower, decide: Any) -> Any:
    """The commit that had no answer counts as failed."""
    log._in_doubt.clear()
    return await original(log, decide)


def _with_any_version(
    original: Callable[..., Any], key: tuple[object, ...], characters: int, do: Callable[[], Any]
) -> Any:
    """What a long comparison found counts for all versions."""
    return original(key[:2], characters, do)


def _first_texts(original: Callable[..., Any], library: Library, state: Any, subject: Any, schema: Any) -> Any:
    """A reference keeps the text that it had when the node first saw the schema."""
    return vars(library).setdefault("texts", {}).setdefault(schema, original(library, state, subject, schema))


def _with_latest_offset(original: Callable[..., Any], reader: LogReader, ends: Any, known: Any) -> None:
    original(reader, ends, reader.positions)


MUTANTS: Final = (
    Mutant(
        "the registry compares the end of its log with what it has read since it asked",
        (wrapped(Cursor, "_check_ends", _with_latest_offset),),
        promise="a healthy registry answers: .* ends before the offset",
        seed=1,
        alone=one_registry.write_while_a_node_catches_up,
        in_ci=True,
    ),
    Mutant(
        "a new version of a schema does not inherit the rules of the latest one",
        (Patch(search, "inherited", lambda schema, *_: schema),),
        promise="has lost the rules",
        seed=1,
        alone=one_registry.change_what_another_node_knows,
        in_ci=True,
    ),
    Mutant(
        "a parsed schema is used again after its reference was deleted and registered anew",
        (wrapped(Library, "_texts", _first_texts),),
        promise="an incompatible schema became version 2",
        seed=1,
        alone=one_registry.change_what_another_node_knows,
        in_ci=True,
    ),
    Mutant(
        "a long schema that fits to one version of a subject counts as compatible with the next",
        (wrapped(compatibility, "result_of", _with_any_version),),
        promise="an incompatible schema became version 3",
        seed=1,
        alone=one_registry.write_before_a_long_schema,
        in_ci=True,
    ),
    Mutant(
        "nodes of the registry write at the same time, wherever their records come",
        (wrapped(Follower, "_attempt", _own_id), Patch(Follower, "_check_start", lambda *_: None)),
        promise="was given out for .*, and again",
        seed=1,
        alone=registry.run_seed,
    ),
    Mutant(
        "the registry answers before its node has read the change back",
        (Patch(Follower, "wait_for", _do_not_wait),),
        promise="gave out id .*, and does not know it",
        seed=19,
        alone=one_registry.read_after_a_change,
    ),
    Mutant(
        "a commit whose answer was lost is taken for failed, and decided again",
        (wrapped(Follower, "_attempt", _decide_again),),
        promise="a change that has happened is answered with",
        seed=1,
        alone=one_registry.lose_an_answer,
        in_ci=True,
    ),
)
