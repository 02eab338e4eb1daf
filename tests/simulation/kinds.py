"""The simulations that `python -m tests.simulation KIND` runs. Each imports only the part that it simulates."""

from __future__ import annotations

import logging
import traceback
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from tests.simulation.many import over_cores
from tests.simulation.trace import Trace, to_standard_output


@dataclass(frozen=True, slots=True)
class Kind:
    seeds: int
    """How many run by default."""
    run: Callable[..., Counter[str] | None] | None = None
    """Plays a seed, raises its failure, and may return counts of events. None: a whole cluster, as in `many.py`."""
    takes_seconds: bool = False


def _restored(seed, trace):
    from tests.simulation.scripted.controllers.restored import has_snapshots, run_restored

    run_restored(seed, trace, snapshots=has_snapshots(seed))


def _backups(seed, trace):
    from tests.simulation.scripted.backups.stories import STORIES

    for play in STORIES.values():
        play(seed, trace)


def _hosts(seed, _trace):
    from tests.simulation.scripted.hosts import silence

    silence.run_seed(seed)


def _permissions(seed, _trace):
    from tests.simulation.scripted.security import twin_clusters

    for user in twin_clusters.USERS:
        twin_clusters.run_seed(seed, user)


def _clients(seed, _trace):
    from tests.simulation.client import conversation, dead_letters, handlers, jobs, scans, subscribers, workers

    conversation.run_client_seed(seed)
    dead_letters.run_dead_letter_seed(seed)
    handlers.run_handlers_seed(seed)
    handlers.run_outage_seed(seed)
    jobs.run_jobs_seed(seed)
    scans.run_scans(seed)
    subscribers.run_subscribers(seed)
    workers.run_workers(seed)


def _delays(seed, _trace):
    from tests.simulation.delays.story import run_seed

    return run_seed(seed)


def _streams(seed, trace, **length):
    from tests.simulation.streams.run import Scenario, run_seed

    run_seed(seed, replace(Scenario.drawn(seed), **length), trace)


def _connect(seed, _trace, **length):
    from tests.simulation.connect.story import run_workers

    run_workers(seed, **length)


def _comparisons(seed, _trace):
    from tests.simulation.connect.comparisons import run_seed

    return run_seed(seed)


def _sql(seed, trace, **length):
    from tests.simulation.sql.story import run_servers

    run_servers(seed, trace, **length)


def _power(seed, _trace):
    from tests.simulation.scripted import power_cuts

    power_cuts.run_seed(seed)


def _durability(seed, trace):
    from tests.simulation.scripted.durability.story import run_seed

    return run_seed(seed, trace=trace)


def _replays(seed, trace):
    from tests.simulation.replays.drawing import drawn
    from tests.simulation.replays.run import run_case

    return run_case(drawn(seed), trace)


def _shapes(seed, trace):
    from tests.simulation.replays.run import run_case
    from tests.simulation.replays.shapes import shaped

    return run_case(shaped(seed), trace)


def _standard(seed, trace):
    from tests.simulation.replays.run import run_case
    from tests.simulation.replays.standard import standard

    return run_case(standard(seed), trace)


def _journeys(preset, seed, trace, **length):
    from tests.simulation.journeys.plan import drawn
    from tests.simulation.journeys.story import run_journey

    return run_journey(seed, replace(drawn(seed, preset), **length), trace)


def _lineages(seed, _trace):
    from tests.simulation.scripted.tiers import disasters, shuffled

    disasters.run(seed, shuffled.lead_in_any_order)


def _year(seed, trace):
    from tests.simulation.year.story import run_year

    return run_year(seed, trace)


KINDS: Final = {
    "cluster": Kind(100, takes_seconds=True),
    "restored": Kind(20, _restored),
    "backups": Kind(20, _backups),
    "hosts": Kind(48, _hosts),
    "permissions": Kind(20, _permissions),
    "clients": Kind(50, _clients),
    "delays": Kind(50, _delays),
    "streams": Kind(50, _streams, takes_seconds=True),
    "connect": Kind(20, _connect, takes_seconds=True),
    "comparisons": Kind(200, _comparisons),
    "sql": Kind(10, _sql, takes_seconds=True),
    "power": Kind(20, _power),
    "durability": Kind(40, _durability),
    "replays": Kind(500, _replays),
    "shapes": Kind(200, _shapes),
    "standard": Kind(200, _standard),
    "journeys": Kind(200, partial(_journeys, "journeys"), takes_seconds=True),
    "mirror": Kind(20, partial(_journeys, "mirror"), takes_seconds=True),
    "upgrades": Kind(20, partial(_journeys, "upgrades"), takes_seconds=True),
    "lineages": Kind(20, _lineages),
    "year": Kind(40, _year),
}


def run_seeds(kind: str, seeds: range, length: dict[str, float], jobs: int, *, traced: bool) -> int:
    """Print each failure, and then the counts of events. Returns how many seeds failed."""
    counts = sum(over_cores(partial(_run_seed, kind, length, traced), seeds, jobs), Counter())
    failed = counts.pop("failed seeds", 0)
    for what, count in sorted(counts.items()):
        print(f"{count:9} {what}")
    print(f"{kind}: {len(seeds)} seeds, {failed} failed")
    return failed


def _run_seed(kind: str, length: dict[str, float], traced: bool, seed: int) -> Counter[str]:
    logger, silence = logging.getLogger("barnabas"), logging.NullHandler()
    if not traced:
        logger.addHandler(silence)  # clients complain about every fault
    try:
        return KINDS[kind].run(seed, to_standard_output() if traced else Trace(), **length) or Counter()
    except Exception:  # noqa: BLE001 - printed and counted, so that the other seeds still run
        options = "".join(f" --{name} {value:g}" for name, value in length.items())
        print(f"{traceback.format_exc()}  again: python -m tests.simulation {kind} --seed {seed}{options}", flush=True)
        return Counter(["failed seeds"])
    finally:
        logger.removeHandler(silence)
