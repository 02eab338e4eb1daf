"""Decides on the deletion of versions and subjects.

There are two steps. After a soft delete, a version can still be read by its id. A permanent delete then removes it.
"""

from __future__ import annotations

from collections.abc import Iterable

from barnabas.registry.decisions.decision import Decision, check_writable
from barnabas.registry.errors import (
    reference_exists,
    subject_is_deleted,
    subject_is_not_deleted,
    subject_not_found,
    version_is_deleted,
    version_is_not_deleted,
    version_not_found,
)
from barnabas.registry.records import ConfigSet, LastIds, ModeSet, Record, SchemaGone, SchemaVersion, SubjectDeleted
from barnabas.registry.state import State
from barnabas.registry.subjects import Subject


def delete_version(state: State, subject: Subject, number: int | None, *, permanent: bool) -> Decision[int]:
    """The number of the deleted version. None stands for the latest."""
    versions = state.versions(subject, deleted=True)
    if not versions:
        raise subject_not_found(str(subject))
    if number is None:
        number = (state.versions(subject) or versions)[-1].version
    version = state.version(subject, number)
    if version is None:
        raise version_not_found(number)
    if version.is_deleted and not permanent:
        raise version_is_deleted(str(subject), number)
    check_writable(state, subject)
    if state.referrers(subject, number, deleted=permanent):
        raise reference_exists(str(subject), number)
    if not permanent:
        return Decision(number, [version.deleted()])
    if not version.is_deleted:
        raise version_is_not_deleted(str(subject), number)
    return Decision(number, _gone(state, [version], is_last=len(versions) == 1))


def delete_subject(state: State, subject: Subject, *, permanent: bool) -> Decision[list[int]]:
    """The numbers of the deleted versions."""
    everything = state.versions(subject, deleted=True)
    if not everything:
        raise subject_not_found(str(subject))
    versions = everything if permanent else state.versions(subject)
    if not versions:
        raise subject_is_deleted(str(subject))
    check_writable(state, subject)
    for version in versions:
        others = state.referrers(subject, version.version, deleted=permanent)
        if any(other.subject != subject for other in others):
            raise reference_exists(str(subject), version.version)
    numbers = [version.version for version in versions]
    if not permanent:
        return Decision(numbers, [SubjectDeleted(subject, numbers[-1])])
    if any(not version.is_deleted for version in versions):
        raise subject_is_not_deleted(str(subject))
    return Decision(numbers, _gone(state, versions[::-1], is_last=True))


def _gone(state: State, versions: Iterable[SchemaVersion], *, is_last: bool) -> list[Record]:
    """`is_last`: the subject has no version left, so its settings go too."""
    versions = list(versions)
    subject = versions[0].subject
    records: list[Record] = [LastIds(dict(state.last_ids))]
    records += [SchemaGone(subject, version.version) for version in versions]
    if is_last and state.own_mode(subject) is not None:
        records.append(ModeSet(subject, None))
    if is_last and state.own_config(subject) is not None:
        records.append(ConfigSet(subject, None))
    return records
