"""Bugs in how a broker repairs a replica, or goes on without its records."""

from functools import partial

from barnabas.broker.log_dirs import lost_ends
from barnabas.broker.log_dirs.journal import Journal
from barnabas.broker.repair import replica_repair, rules
from barnabas.broker.repair.scrubber import Scrubber
from barnabas.storage.log import mending
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.year import together
from tests.simulation.year.applications import PLAIN, TRANSACTIONAL
from tests.simulation.year.stage import RUNNING, STOPPED
from tests.simulation.year.story import Step, run_steps


async def _idle(*_):
    pass


def _bug(name, patch, promise, nodes, *steps, seed=1, **more):
    alone = partial(run_steps, nodes=nodes, steps=steps)
    return Mutant(name, (patch,), promise=promise, seed=seed, alone=alone, **more)


MUTANTS = (
    _bug(
        "a repair does not ask the other replicas",
        Patch(replica_repair, "others_by_rank", lambda *_: []),
        "a false alarm|differ|a good copy was left",
        3,
        Step("middle_removed", PLAIN, STOPPED),
        circumstances=(Patch(replica_repair.ReplicaRepair, "_begin_anew", _idle),),
    ),
    _bug(
        "a loss is not reported",
        Patch(Journal, "lose", nothing),
        "silently",
        1,
        Step("flipped_bit", PLAIN, RUNNING),
        in_ci=True,
    ),
    _bug(
        "a leader that has lost its end gives those offsets out again",
        Patch(lost_ends, "stand_ins", lambda *_: []),
        "reuses offset",
        1,
        Step("all_removed", PLAIN, STOPPED),
    ),
    _bug(
        "a transaction whose marker is lost takes the outcome of the next one",
        wrapped(mending, "stand_ins", lambda original, end, _open, *rest: original(end, (), *rest)),
        "shows aborted records|hanging transaction",
        1,
        *[Step("middle_removed", TRANSACTIONAL, STOPPED)] * 3,
        seed=7,
    ),
    _bug(
        "the scrubber reads nothing",
        Patch(Scrubber, "_check", _idle),
        "not repaired",
        3,
        Step("flipped_bit", PLAIN, RUNNING, on_leader=False, has_reader=False),
    ),
    Mutant(
        "the shortest log leads when the last leader has lost its own",
        (Patch(rules, "best_log", lambda _, answers: min(answers, key=lambda each: answers[each].log_end_offset)),),
        promise="a good copy was left",
        seed=1,
        alone=together.last_leader_loses_its_folder,
    ),
)
