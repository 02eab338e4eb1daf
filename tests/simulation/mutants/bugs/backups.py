"""A restore harms or omits something, or a backup does not outlast its bucket's troubles."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.backup.restoring import borrowing, groups, plan, reading
from barnabas.backup.restoring.borrowing import Filling
from barnabas.backup.restoring.schemas import Comparison
from barnabas.backup.saving import lock, pruning, repair
from barnabas.backup.saving.pruning import Pruning
from tests.simulation.mutants.mutant import Mutant, Patch, always, wrapped
from tests.simulation.scripted.backups import restores, upkeep

_bug = partial(Mutant, seed=1)


async def _not_done(*_):
    pass


def _past_deletions(take, filling, earlier):
    gaps = list(filling._open)
    take(filling, earlier)
    filling._open = [gap for gap in gaps if gap in filling.point.missing]


def _newest_alone(point_with, names, history, latest, **more):
    return point_with(names, history[-1:], latest, **more)


def _only_reserve(self, _report):
    return pruning.fill_reserve(self._store, self._held.catalog)


async def _by_age(self, present, at_ms):
    return tuple(
        each for each in present if each is present[-1] or each.finished_ms >= at_ms - (self._keep_ms or at_ms)
    )


def _as_if_it_had_failed(write, store, catalog, version, _on_top_of):
    return write(store, catalog, version, lambda _: (catalog, version))


MUTANTS: Final = (
    _bug(
        "a restore gives rights to a cluster in use",
        (Patch(plan, "_takes_rights", always),),
        promise="revoked rights are back",
        in_ci=True,
        alone=restores.into_a_cluster_in_use,
    ),
    _bug(
        "a restore replaces a topic that somebody has emptied",
        (Patch(plan, "_for_an_empty_topic", lambda *_: ("replace", "")),),
        promise="changed a topic that existed",
        alone=restores.into_a_cluster_in_use,
    ),
    _bug(
        "a restore omits a topic that the newest run could not read",
        (Patch(borrowing, "_with_topic", lambda *_: None),),
        promise="does not come from the earlier point",
        alone=restores.unread_topic,
    ),
    _bug(
        "a restore does not tell of a topic from an earlier point",
        (wrapped(plan, "_with_its_gaps", lambda with_gaps, made, _: with_gaps(made, ())),),
        promise="calls itself exact",
        alone=restores.unread_topic,
    ),
    _bug(
        "a restore looks for an unread topic beyond a deletion",
        (wrapped(Filling, "take", _past_deletions),),
        promise="a deleted topic is back",
        alone=restores.deleted_topics,
    ),
    _bug(
        "a restore looks for a named topic in the newest point alone",
        (wrapped(reading, "point_with", _newest_alone),),
        promise="does not come when it is named",
        alone=restores.deleted_topics,
    ),
    _bug(
        "a restore takes the newest topic of a name without asking",
        (
            wrapped(
                reading, "point_with", lambda point_with, *arguments, is_timed: point_with(*arguments, is_timed=True)
            ),
        ),
        promise="does not ask which topic",
        alone=restores.name_with_two_topics,
    ),
    _bug(
        "a restore does not compare schema ids",
        (Patch(Comparison, "refusal", lambda *_: ""),),
        promise="paid is not refused",
        alone=restores.beside_another_registry,
    ),
    _bug(
        "a restore finds schema ids by the subjects' names alone",
        (Patch(Comparison, "of_records", lambda *_: set()),),
        promise="copied is not refused",
        alone=restores.beside_another_registry,
    ),
    _bug(
        "a restore gives a queue its start offset alone",
        (wrapped(groups, "alter_share_group_offsets", lambda alter, *arguments: alter(*arguments[:-1], {})),),
        promise="finished jobs come again",
        alone=restores.finished_jobs,
    ),
    _bug(
        "a backup removes old points only after its new one",
        (Patch(Pruning, "make_room", _only_reserve),),
        promise="a full target is not freed",
        alone=upkeep.full_target,
    ),
    _bug(
        "a backup keeps no room for its catalog",
        (Patch(pruning, "fill_reserve", _not_done),),
        promise="a full target is not freed",
        alone=upkeep.full_target,
    ),
    _bug(
        "a backup lets its newest complete point expire",
        (Patch(Pruning, "kept", _by_age),),
        promise="the newest complete point is gone",
        in_ci=True,
        alone=upkeep.target_too_small,
    ),
    _bug(
        "a backup tries a write to its catalog once",
        (Patch(lock, "_PAUSES", ()),),
        promise="one 503 has ended a run",
        alone=upkeep.passing_errors,
    ),
    _bug(
        "a backup believes that a write with an error was not carried out",
        (wrapped(lock, "_write", _as_if_it_had_failed),),
        promise="one 503 has ended a run",
        alone=upkeep.passing_errors,
    ),
    _bug(
        "a backup verifies no chunk",
        (Patch(repair, "due_for_check", lambda *_: []),),
        promise="a corrupt chunk is not saved again",
        alone=upkeep.corrupt_chunk,
    ),
    _bug(
        "a backup does not fetch a corrupt chunk again",
        (Patch(repair, "_fetch_again", _not_done),),
        promise="a corrupt chunk is not saved again",
        alone=upkeep.corrupt_chunk,
    ),
)
