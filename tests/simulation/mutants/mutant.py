"""What a mutant is: what is replaced by what, the faults and settings under which that can show, and where it did."""

from __future__ import annotations

import inspect
import shlex
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import KW_ONLY, dataclass, field, replace
from functools import cache
from typing import Any, Final
from unittest import mock

from tests.simulation.faults.schedule import Plan
from tests.simulation.run import play_seed
from tests.simulation.scenario import Scenario
from tests.simulation.world.cluster import WRITE_CACHING
from tests.simulation.world.disk import Loss
from tests.support.deliberate_bugs import CI_SEEDS, SEARCH_SEEDS, broken

CRASHES: Final = ("process crash", "everything restarts", "partition", "one-way partition", "lost connections")
STOPS: Final = ("orderly stop", "process crash", "host crash")
POWER: Final = ("host crash", "power loss", "process crash")
QUORUM: Final = ("partition", "one-way partition", "process crash", "everything restarts", "lost connections")

DIVERGING: Final[Mapping[str, object]] = {
    "topics": {"t0": 3, "t1": 3},
    "producers": 6,
    "pause": 0.15,
    "features": frozenset({"acks=1"}),
}
"""A load of which a leader that is cut off gets many records that nobody else has: half of the partitions get nothing
but records with acks=1, which it goes on to acknowledge.
"""


@dataclass(frozen=True, slots=True)
class Patch:
    """`wrong` stands in the place of what is called `name` in a class or a module."""

    place: Any
    name: str
    wrong: Any


@dataclass(frozen=True, slots=True, eq=False)
class Mutant:
    """One bug. A seed draws what it draws for any run, except for what is said here."""

    name: str
    """A sentence: what goes wrong."""
    patches: tuple[Patch, ...]
    seed: int
    """One that found it when it was last looked for; any change of the code may move that."""
    _: KW_ONLY
    promise: str
    """A regular expression for the message of the check that must find it."""
    in_ci: bool = False
    """Only for a short run in which nearly every seed breaks the promise."""
    alone: Callable[[int], object] | None = None
    """The script, or the simulation of one part, that shows it. None: a whole cluster, shaped by the fields below."""
    kinds: tuple[str, ...] = CRASHES
    synced: bool = False
    """Whether acknowledged means synced, as by default. Otherwise the topics have `write.caching`."""
    replicas: tuple[int, int] | None = None
    """Replicas of a partition, and how many of them must be in sync."""
    settings: Mapping[str, object] = field(default_factory=dict)
    load: Mapping[str, object] = field(default_factory=dict)
    """Fields of `Load` that are not as drawn."""
    pause: float = 0.7
    """Seconds between two faults, on average."""
    length: float = 1.5
    """Seconds that one lasts."""
    loss: Loss = Loss.LATEST
    """What a machine without power loses of what it had not synced."""
    seconds: float = 12.0
    """Simulated, before everything heals."""
    extras: tuple[str, ...] = ()
    """Of "groups", "transactions" and "cleaning"; without them a run is quicker."""
    directories: int = 1
    """Log directories of each broker."""
    both_roles: bool = False
    """Whether the first brokers are the controllers."""
    circumstances: tuple[Patch, ...] = ()
    """What is otherwise in the simulation itself, with the bug and without it: a fault of its own, other clients."""

    def __str__(self) -> str:
        return self.name

    def scenario(self, seed: int) -> Scenario:
        """A small and busy one, so that a run takes a second or two."""
        drawn = Scenario.drawn(seed, seconds=self.seconds, extras=self.extras)
        configs = dict(drawn.load.topic_configs)
        replicas = drawn.load.replicas
        configs.pop("flush.messages", None)
        if self.replicas is not None:
            replicas, min_isr = self.replicas
            configs["min.insync.replicas"] = str(min_isr)
        wanted: dict[str, Any] = {"producers": 3, "pause": 0.2, **self.load}
        load = replace(drawn.load, topic_configs=configs, replicas=replicas, **wanted)
        quick = {"replica.lag.time.max.ms": 1000, "broker.session.timeout.ms": 2000}
        lonely = configs["min.insync.replicas"] == "1"
        plan = Plan(self.kinds, self.pause, self.length, synced=self.synced, lonely=lonely, loss=self.loss)
        return replace(
            drawn,
            brokers=3,
            settings={**drawn.settings, **quick, WRITE_CACHING: not self.synced, **self.settings},
            load=load,
            plan=plan,
            directories=self.directories,
            both_roles=self.both_roles,
        )

    def play(self, seed: int) -> None:
        """One run with the bug."""
        with _at_work((*self.circumstances, *self.patches)):
            (self.alone or self._whole_cluster)(seed)

    def shown_by(self, seed: int) -> str | None:
        """The check's message if this seed breaks the promise, or None if it passes. Any other failure is raised."""
        finding = broken(self.promise, self.play, seed)
        if finding is not None:
            _control(self.alone or self._whole_cluster, self.circumstances, seed)
        return finding

    def find(self) -> str:
        """Try the known seed, and then the next ones."""
        count = CI_SEEDS if self.in_ci else SEARCH_SEEDS
        try:
            for seed in range(self.seed, self.seed + count):
                if finding := self.shown_by(seed):
                    return f"seed {seed}: {finding}"
            raise AssertionError(f"{count} seeds from {self.seed} on do not break {self.promise!r}")
        except AssertionError as failure:
            failure.add_note(f"To find a new seed: python -m tests.simulation.mutants {shlex.quote(self.name)}")
            raise

    def _whole_cluster(self, seed: int) -> None:
        play_seed(seed, self.scenario(seed))


@cache
def _control(run: Callable[[int], object], circumstances: tuple[Patch, ...], seed: int) -> None:
    """Bugs with the same script and seed share this run."""
    try:
        with _at_work(circumstances):
            run(seed)
    except AssertionError as violation:
        raise AssertionError(f"seed {seed} fails without the bug: {violation}") from violation


@contextmanager
def _at_work(patches: Iterable[Patch]) -> Iterator[None]:
    """Raises the error of a patch that no longer fits. A node may survive that error, and then break any promise."""
    misfits: list[Exception] = []
    with ExitStack() as stack:
        for patch in patches:
            wrong = _watched(patch.wrong, misfits) if inspect.isfunction(patch.wrong) else patch.wrong
            stack.enter_context(mock.patch.object(patch.place, patch.name, wrong))
        try:
            yield
        finally:
            if misfits:
                raise misfits[0]


def _watched(function: Callable[..., Any], misfits: list[Exception]) -> Callable[..., Any]:
    @contextmanager
    def noting() -> Iterator[None]:
        try:
            yield
        except (TypeError, AttributeError, NameError) as error:
            misfits.append(error)
            raise

    async def finish(coroutine: Awaitable[Any]) -> Any:
        with noting():
            return await coroutine

    def call(*args: Any, **kwargs: Any) -> Any:
        with noting():
            result = function(*args, **kwargs)
        return finish(result) if inspect.iscoroutine(result) else result

    return call


def nothing(*_: object, **__: object) -> None:
    """What is done by what is not done."""


def always(*_: object, **__: object) -> bool:
    """What says yes to everything."""
    return True


def wrapped(place: Any, name: str, around: Callable[..., Any]) -> Patch:
    """`around` gets the original first, then what that is called with."""
    original = getattr(place, name)

    def wrong(*args: Any, **kwargs: Any) -> Any:
        return around(original, *args, **kwargs)

    return Patch(place, name, wrong)
