"""Shows a plan, asks for confirmation, and carries it out."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from barnabas.cli import confirmation
from barnabas.cli.balance.load import ClusterLoad, look
from barnabas.cli.balance.view import name_of, plan_facts, show_plan, summary
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError
from barnabas.cli.reassign import execution
from barnabas.cli.terminal.output import error_json, show_failures, show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import Place
from barnabas.metadata.placement.balancing import Move, stranded
from barnabas.protocol.errors import ErrorCode

Outcomes = Mapping[Place, BrokerError | None]


@dataclass(frozen=True, slots=True)
class FirstStep:
    """A change that must come before the moves. The user agrees to both with one answer."""

    text: str
    run: Callable[[Admin], Awaitable[None]]


async def look_at_idle(admin: Admin, seconds: float) -> ClusterLoad:
    """Like `look`, but raises CommandError if partitions are already moving, because the plan would be out of date."""
    if moving := await admin.list_partition_reassignments():
        raise CommandError(
            f"partitions are moving already ({len(moving)}): wait for them (`barnabas reassign list`), or stop "
            "them (`barnabas reassign cancel`). Nothing was moved."
        )
    return await look(admin, seconds)


def offer(
    access: Access,
    load: ClusterLoad,
    plan: Sequence[Move[Place]],
    *,
    yes: bool,
    rate: int | None,
    wait: bool,
    as_json: bool,
    first: FirstStep | None = None,
) -> None:
    """Show the plan, and carry it out if the user agrees. Exits with 1 if a partition is refused."""
    _warn(load)
    if not as_json:
        show_plan(load, plan)
    if not plan and not as_json:
        say("nothing to move: no move would make the cluster more even")
    steps = [*([first.text] if first else []), *([f"{'move' if first else 'Move'} {summary(plan)}"] if plan else [])]
    is_agreed = bool(steps) and (yes if as_json else _ask(f"{', and '.join(steps)}?", yes=yes))
    if is_agreed and first is not None:
        with_admin(access, first.run)
    is_agreed = is_agreed and bool(plan)
    wait = wait or rate is not None
    outcomes = with_admin(access, lambda admin: carry_out(admin, load, plan, rate=rate, wait=wait)) if is_agreed else {}
    if as_json:
        facts = plan_facts(load, plan)
        show_json({**facts, "partitions": with_errors(facts["partitions"], outcomes), "started": is_agreed})
    elif is_agreed:
        say(started_text(outcomes, wait=wait))
    show_failures(outcomes.values())


def with_errors(partitions: Iterable[Mapping[str, Any]], outcomes: Outcomes) -> list[dict[str, Any]]:
    """The details of each partition, with the error if its move was refused."""
    errors = {place: error_json(error) for place, error in outcomes.items() if error is not None}
    return [{**each, "error": errors.get((each["topic"], each["partition"]))} for each in partitions]


def started_text(outcomes: Outcomes, *, wait: bool) -> str:
    """A line that says how many moves have started or finished."""
    good = sum(error is None for error in outcomes.values())
    number = f"{good} of {len(outcomes)}" if good < len(outcomes) else f"all {good}"
    return (
        f"{number} partitions have moved" if wait else f"{number} partitions move; `barnabas reassign list` shows them"
    )


def _warn(load: ClusterLoad) -> None:
    """Warn about the brokers and partitions that the plan leaves alone, and give the reasons."""
    for broker, error in load.silent.items():
        say(
            f"barnabas: warning: broker {broker} keeps its replicas, because it does not tell their size: {error}",
            err=True,
        )
    if load.without_leader:
        places = [name_of(place) for place in sorted(load.without_leader)]
        say(f"barnabas: warning: these partitions have no leader and cannot move: {listed(places)}", err=True)
    kept = stranded(load.brokers.values(), load.partitions)
    for reason in sorted(set(kept.values())):
        places = [name_of(place) for place, why in sorted(kept.items()) if why == reason]
        say(f"barnabas: warning: {listed(places)} cannot leave a cordoned or unregistered broker: {reason}", err=True)


def listed(names: Sequence[str], most: int = 5) -> str:
    """The first few names, and how many more there are."""
    more = len(names) - most
    return ", ".join(names[:most]) + (f" and {more} more" if more > 0 else "")


def _ask(question: str, *, yes: bool) -> bool:
    """Whether the moves may begin. CommandError if the answer is no."""
    if yes:
        return True
    if not confirmation.at_terminal():
        say("nothing was moved; add --yes to move partitions without being asked", err=True)
        return False
    confirmation.ask(question, otherwise="nothing was moved")
    return True


async def carry_out(
    admin: Admin, load: ClusterLoad, plan: Sequence[Move[Place]], *, rate: int | None, wait: bool
) -> dict[Place, BrokerError | None]:
    """Start the moves. With `wait`, return when they are done, and then remove the `rate` throttle."""
    target = {move.key: move.after for move in plan}
    current = {move.key: move.before for move in plan}
    copied = {move.key for move in plan if set(move.before) != set(move.after)}
    started = await execution.begin(admin, target, current, load.moving, rate=rate)
    good = {place for place, error in started.items() if error is None}
    await elect_preferred(admin, good - copied)
    if wait:
        await execution.finish(admin, good, limited=rate is not None)
        await elect_preferred(admin, good & copied)
    return started


async def elect_preferred(admin: Admin, places: set[Place]) -> None:
    """Elect the new preferred leaders now. The controller does this too, but only every few minutes."""
    if not places:
        return
    for place, error in (await admin.elect_leaders(sorted(places))).items():
        if error is not None and error.code != ErrorCode.ELECTION_NOT_NEEDED:
            say(f"barnabas: warning: {name_of(place)} keeps its leader for now: {error}", err=True)
