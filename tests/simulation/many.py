"""Many seeds, over several processes: a line for each that fails, and at the end what happened how often."""

from __future__ import annotations

import gc
import multiprocessing
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from statistics import median
from typing import TypeVar

from tests.simulation.run import Outcome, run_seed
from tests.simulation.scenario import Scenario
from tests.simulation.sometimes import PATHS

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Wish:
    """What the command line wants of every seed."""

    seconds: float = 40.0
    faults: tuple[str, ...] = ()
    """See `Scenario.with_only`."""
    unclean: bool = False
    """Whether there are unclean elections in each."""
    queues: bool = False
    """Whether there are share groups in each."""
    tiers: bool = False
    """Whether there is tiered storage in each."""
    only_tiers: bool = False
    """See `Scenario.of_tiers`."""

    def scenario(self, seed: int) -> Scenario:
        """What the seed draws, as it is wanted."""
        if self.only_tiers:
            scenario = Scenario.of_tiers(seed, seconds=self.seconds)
        else:
            scenario = Scenario.drawn(seed, seconds=self.seconds).with_roles(seed).with_snapshots(seed)
            scenario = scenario.with_queues(seed, always=self.queues).with_tiers(seed, always=self.tiers)
        return (scenario.with_unclean_elections(seed) if self.unclean else scenario).with_only(self.faults)

    def command(self, seed: int) -> str:
        """What repeats one run."""
        options = [f"--seed {seed}", f"--seconds {self.seconds:g}"]
        if self.faults:
            options.append(f"--faults '{','.join(self.faults)}'")
        if self.unclean:
            options.append("--unclean")
        if self.queues:
            options.append("--queues")
        if self.tiers:
            options.append("--tiers")
        if self.only_tiers:
            options.append("--only-tiers")
        return f"python -m tests.simulation {' '.join(options)}"


def _run_quietly(wish: Wish, seed: int) -> Outcome:
    gc.collect()
    gc.freeze()  # the run's own collections then skip the imported modules
    return run_seed(seed, wish.scenario(seed))


def over_cores(run: Callable[[int], T], seeds: range, jobs: int) -> Iterator[T]:
    """The results, as they come."""
    jobs = min(jobs, len(seeds))
    if jobs == 1:
        yield from map(run, seeds)
        return
    with multiprocessing.get_context("spawn").Pool(jobs, maxtasksperchild=20) as pool:
        yield from pool.imap_unordered(run, seeds)


def run_many(seeds: range, wish: Wish, jobs: int) -> int:
    """The number of seeds that failed."""
    failed, simulated = 0, 0.0
    took: list[float] = []
    counts: Counter[str] = Counter()
    paths: Counter[str] = Counter()
    waits: dict[str, list[float]] = defaultdict(list)
    for outcome in over_cores(partial(_run_quietly, wish), seeds, jobs):
        simulated += outcome.simulated
        took.append(outcome.took)
        counts += outcome.counts
        paths += outcome.paths
        for what, seconds_waited in outcome.took_long.items():
            waits[what].append(seconds_waited)
        if outcome.failure is not None:
            failed += 1
            print(f"seed {outcome.seed} at {outcome.simulated:.2f} s: {outcome.failure}")
            print(f"  again, with all that happens: {wish.command(outcome.seed)}", flush=True)
    _report(counts, paths)
    print("Simulated seconds, the median of the seeds and the longest:")
    for what, times in sorted(waits.items()):
        print(f"{median(times):9.2f} {max(times):9.2f} {what}")
    print(
        f"{len(seeds)} seeds, {failed} failed; {simulated:.0f} simulated seconds in {sum(took):.0f} s of one core: "
        f"ten minutes in {600 * sum(took) / simulated:.1f} s; a seed in {median(took):.1f} s, at most {max(took):.1f} s"
    )
    return failed


def _report(counts: Counter[str], paths: Counter[str]) -> None:
    print("What happened:")
    for what, count in sorted(counts.items()):
        print(f"{count:9} {what}")
    print("Rare paths:")
    for path in PATHS:
        print(f"{paths[path.what] or 'NEVER':>9} {path}")
