"""Decides on changes of settings and modes, for a subject, for a context, or globally."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from barnabas.registry.compatibility import LEVELS
from barnabas.registry.decisions.decision import Decision, check_writable
from barnabas.registry.errors import invalid_compatibility, invalid_mode, not_permitted, subject_not_found
from barnabas.registry.records import ConfigSet, LastIds, ModeSet, Record, SchemaGone
from barnabas.registry.state import FORWARD, IMPORT, LEVEL, READONLY, READWRITE, State
from barnabas.registry.subjects import Subject

MODES: Final = (READWRITE, *READONLY, IMPORT, FORWARD)


def set_config(state: State, subject: Subject | None, changes: Mapping[str, Any]) -> Decision[Mapping[str, Any]]:
    """The subject's own settings after the change. A setting of None is removed."""
    check_writable(state, subject)
    changes = dict(changes)
    if changes.get(LEVEL) is not None:
        level = changes[LEVEL]
        if not isinstance(level, str) or level.upper() not in LEVELS:
            raise invalid_compatibility()
        changes[LEVEL] = level.upper()
    merged = {**(state.own_config(subject) or {}), **changes}
    config = {name: value for name, value in merged.items() if value is not None}
    return Decision(config, [ConfigSet(subject, config)])


def delete_config(state: State, subject: Subject | None) -> Decision[Mapping[str, Any]]:
    """The settings that the subject had."""
    check_writable(state, subject)
    old = state.own_config(subject)
    if old is None and subject is not None:
        raise subject_not_found(str(subject))
    return Decision({**state.default_config, **(old or {})}, [ConfigSet(subject, None)] if old is not None else [])


def set_mode(state: State, subject: Subject | None, mode: object, *, force: bool) -> Decision[str]:
    """The subject's new mode. Import mode is refused where schemas already exist, unless it is forced."""
    if not isinstance(mode, str) or mode.upper() not in MODES:
        raise invalid_mode()
    mode = mode.upper()
    records: list[Record] = []
    if mode == IMPORT and state.mode(subject) != IMPORT and not force:
        versions = [each for name in _covered(state, subject) for each in state.versions(name, deleted=True)]
        if any(not version.is_deleted for version in versions):
            raise not_permitted("Cannot import since found existing subjects")
        if versions:
            records = [LastIds(dict(state.last_ids)), *(SchemaGone(each.subject, each.version) for each in versions)]
    return Decision(mode, [*records, ModeSet(subject, mode)])


def delete_mode(state: State, subject: Subject | None) -> Decision[str]:
    """The mode that the subject had."""
    old = state.own_mode(subject)
    if old is None:
        if subject is not None:
            raise subject_not_found(str(subject))
        return Decision(READWRITE)
    return Decision(old, [ModeSet(subject, None)])


def _covered(state: State, subject: Subject | None) -> list[Subject]:
    """The subjects that inherit this one's mode, unless they have their own."""
    if subject is None:
        return [each for each in state.subjects if not each.scope]
    if subject.is_context:
        return [each for each in state.subjects if each.context == subject.context]
    return [subject]
