"""`barnabas reassign generate|execute|verify|cancel|list`: the commands, and what they print."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Annotated, Any

import typer

from barnabas.cli.arguments.durations import duration_text
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.arguments.quantities import parse_bytes
from barnabas.cli.confirmation import Yes, confirm
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.reassign import directories, execution, throttles
from barnabas.cli.reassign.placement import proposed
from barnabas.cli.reassign.plan import (
    Plan,
    lost_racks,
    plan_document,
    plan_text,
    problems_of,
    read_plan,
    read_plan_with_directories,
    read_topics,
    save_plan,
)
from barnabas.cli.reassign.progress import Movement, Movements, current_replicas, former_replicas, look_twice
from barnabas.cli.terminal.output import Done, show_json, show_outcomes, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import Place
from barnabas.operations.wording import bytes_text

app = noun("Move partitions to other brokers, with the plans of kafka-reassign-partitions.")

PlanFile = Annotated[Path, typer.Argument(metavar="PLAN", show_default=False, help="A plan in Kafka's JSON format.")]
Additional = Annotated[bool, typer.Option("--additional", help="Start even if other partitions are moving.")]
KeepFactor = Annotated[
    bool, typer.Option("--disallow-replication-factor-change", help="Refuse to change the number of replicas.")
]
Throttle = Annotated[
    str | None,
    typer.Option(
        "--throttle", metavar="RATE", help="Limit moves to this many bytes per second on each broker, such as 10MB."
    ),
]
KeepThrottles = Annotated[bool, typer.Option("--preserve-throttles", help="Do not remove the limits of --throttle.")]
Wait = Annotated[bool, typer.Option("--wait", help="Wait until all moves are done, and then remove the throttles.")]


@app.command()
def generate(
    brokers: Annotated[
        str, typer.Option("--brokers", metavar="ID,...", help="The brokers to place the partitions on.")
    ],
    topic: Annotated[list[str] | None, typer.Option("--topic", help="Can be repeated. Default: all topics.")] = None,
    topics_file: Annotated[
        Path | None,
        typer.Option(
            "--topics-file", metavar="FILE", help="A list of topics in Kafka's JSON format.", show_default=False
        ),
    ] = None,
    replication_factor: Annotated[
        int | None,
        typer.Option("--replication-factor", min=1, help="Change the number of replicas to this.", show_default=False),
    ] = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print the current assignment as well.")] = False,
    *,
    access: Access,
) -> None:
    """Print a plan that moves as little as possible. Nothing is changed."""
    wanted = _broker_ids(brokers)
    names = [*(topic or ()), *(read_topics(topics_file) if topics_file is not None else ())]

    async def plan(admin: Admin) -> tuple[Plan, Plan]:
        racks = {each.node.id: each.node.rack for each in (await admin.describe_cluster()).brokers}
        unknown = [broker for broker in wanted if broker not in racks]
        if unknown:
            raise CommandError(f"there is no broker {unknown[0]}; the brokers are {_ids(sorted(racks))}")
        current = await _partitions_of(admin, names)
        ongoing = await admin.list_partition_reassignments()
        planned = current | {place: move.target for place, move in ongoing.items() if place in current}
        most = max((replication_factor or len(replicas) for replicas in planned.values()), default=0)
        if most > len(wanted):
            raise CommandError(f"{most} replicas need as many brokers, and --brokers names {len(wanted)}")
        target = proposed(planned, {broker: racks[broker] for broker in wanted}, replication_factor)
        return await former_replicas(admin, current, ongoing), target

    current, target = with_admin(access, plan)
    if as_json:
        show_json({"current": plan_document(current), "proposed": plan_document(target)})
        return
    moved = sum(set(target[place]) != set(current[place]) for place in target)
    say(f"{moved} of {len(target)} partitions move", err=True)
    typer.echo(plan_text(target))


@app.command()
def execute(
    plan_file: PlanFile,
    throttle: Throttle = None,
    additional: Additional = False,
    keep_factor: KeepFactor = False,
    save_current: Annotated[
        Path | None,
        typer.Option("--save-current", metavar="FILE", help="Write a plan that undoes the moves.", show_default=False),
    ] = None,
    wait: Wait = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Start to move partitions. `verify` shows the progress, and removes the throttles when all moves are done."""
    target, paths = read_plan_with_directories(plan_file)
    rate = None if throttle is None else parse_bytes(throttle, "--throttle")

    async def start(admin: Admin) -> dict[Place, BrokerError | None]:
        current = await _check(admin, target, paths)
        ongoing = await admin.list_partition_reassignments()
        if ongoing and not additional:
            raise CommandError(
                f"{len(ongoing)} partitions are moving already; wait for them (`barnabas reassign list`), "
                "or add --additional. Nothing was started."
            )
        if save_current is not None:
            save_plan(save_current, await former_replicas(admin, current, ongoing))
        started = await execution.begin(
            admin, target, current, ongoing, rate=rate, keep_factor=keep_factor, paths=paths
        )
        if wait:
            good = [place for place, error in started.items() if error is None]
            await execution.finish(admin, good, limited=rate is not None, paths=paths)
        return started

    confirm(access, f"Carry out {plan_file}", "Replicas that it leaves out are deleted after the move.", yes=yes)
    started = with_admin(access, start)
    verb = "has moved" if wait else "moves"
    outcomes: dict[str, Done | BrokerError] = {
        _name(place): error or Done(f"{_name(place)} {verb} to {_ids(target[place])}", {"replicas": target[place]})
        for place, error in sorted(started.items())
    }
    if any(started.values()) and not as_json:
        good = sum(error is None for error in started.values())
        say(f"only {good} of {len(started)} partitions were started", err=True)
    show_outcomes(outcomes, as_json=as_json)


@app.command()
def verify(
    plan_file: Annotated[
        Path | None, typer.Argument(metavar="PLAN", show_default=False, help="Default: all moving partitions.")
    ] = None,
    preserve_throttles: KeepThrottles = False,
    wait: Wait = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Show the progress of a plan. Exits with 1 if a partition is neither where the plan puts it nor moving there."""
    plan, paths = ({}, {}) if plan_file is None else read_plan_with_directories(plan_file)

    async def check(admin: Admin) -> tuple[Plan, Movements, dict[Place, tuple[int, ...]], dict[Place, bool], bool]:
        target = plan or {place: each.target for place, each in (await admin.list_partition_reassignments()).items()}
        if wait:
            await execution.until_done(admin, target, paths)
        moving = await look_twice(admin)
        await execution.warn_of_obstacles(admin, target, moving)
        current = await current_replicas(admin, target)
        away = await directories.not_there(admin, paths)
        is_done = not moving.partitions and not any(away.values()) and not preserve_throttles
        if is_done or (plan and not preserve_throttles and moving.partitions.keys().isdisjoint(plan)):
            await throttles.remove(admin, await _topics_of(admin, plan))
        return target, moving, current, away, is_done

    target, moving, current, away, unthrottled = with_admin(access, check)
    states = {place: _state(place, replicas, moving, current) for place, replicas in sorted(target.items())}
    for place, is_coming in away.items():
        if states[place] == "done":
            states[place] = "moving" if is_coming else "elsewhere"
    if as_json:
        partitions = [
            {
                **_place_facts(place),
                "state": state,
                "target": target[place],
                "replicas": current.get(place),
                **(_movement_facts(moving.partitions[place]) if place in moving.partitions else {}),
            }
            for place, state in states.items()
        ]
        show_json({"partitions": partitions, **_total_facts(moving), "throttles_removed": unthrottled})
    elif not target:
        say("no partition is moving")
    else:
        show_table(
            ("partition", "state", "target", "replicas"),
            (
                (_name(place), state, _ids(target[place]), _ids(current.get(place, ())))
                for place, state in states.items()
            ),
        )
        if moving.partitions:
            say(_progress_text(moving))
    if any(state in ("elsewhere", "missing") for state in states.values()):
        raise typer.Exit(1)


@app.command()
def cancel(
    plan_file: Annotated[
        Path | None,
        typer.Argument(metavar="PLAN", show_default=False, help="Only this plan's partitions. Default: all."),
    ] = None,
    preserve_throttles: KeepThrottles = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Cancel moves that are in progress. The partitions stay where they were."""
    wanted = None if plan_file is None else read_plan(plan_file)

    async def stop(admin: Admin) -> dict[Place, BrokerError | None]:
        moving = await admin.list_partition_reassignments(wanted)
        stopped = await admin.alter_partition_reassignments(dict.fromkeys(moving)) if moving else {}
        if not preserve_throttles:
            await throttles.remove(admin, await _topics_of(admin, wanted))
        return stopped

    confirm(
        access,
        "Cancel all moves" if wanted is None else f"Cancel the moves of {plan_file}",
        "The data that was copied so far is dropped.",
        yes=yes,
    )
    stopped = with_admin(access, stop)
    if not stopped and not as_json:
        say("none of these partitions is moving" if wanted else "no partition is moving")
        return
    outcomes: dict[str, Done | BrokerError] = {
        _name(place): error or Done(f"{_name(place)} stays where it was", {"cancelled": True})
        for place, error in sorted(stopped.items())
    }
    show_outcomes(outcomes, as_json=as_json)


@app.command("list")
def list_moves(as_json: AsJson = False, *, access: Access) -> None:
    """Show the partitions that are moving, with the bytes copied so far and the time left."""

    async def look(admin: Admin) -> Movements:
        found = await look_twice(admin)
        await execution.warn_of_obstacles(admin, found.partitions, found)
        return found

    moving = with_admin(access, look)
    if as_json:
        partitions = [{**_place_facts(place), **_movement_facts(each)} for place, each in moving.partitions.items()]
        show_json({"partitions": partitions, **_total_facts(moving)})
        return
    if not moving.partitions:
        say("no partition is moving")
        return
    show_table(
        ("partition", "replicas", "new", "leaving", "copied", "of"),
        (
            (
                _name(place),
                *map(_ids, (each.replicas, each.adding, each.removing)),
                *map(bytes_text, (each.copied, each.total)),
            )
            for place, each in moving.partitions.items()
        ),
    )
    say(_progress_text(moving))


# Shared by the commands


async def _topics_of(admin: Admin, plan: Plan | None) -> set[str]:
    """The plan's topics, or all topics."""
    return {topic for topic, _ in plan} if plan else {topic.name for topic in await admin.list_topics()}


async def _partitions_of(admin: Admin, names: Iterable[str]) -> dict[Place, tuple[int, ...]]:
    wanted = list(dict.fromkeys(names))
    if wanted:
        topics = await admin.describe_topics(wanted)
        errors = [found for found in topics.values() if isinstance(found, BrokerError)]
        if errors:
            raise errors[0]
        described = [found for found in topics.values() if not isinstance(found, BrokerError)]
    else:
        described = await admin.list_topics()
    return {
        (topic.name, index): tuple(partition.replicas)
        for topic in described
        for index, partition in topic.partitions.items()
    }


async def _check(admin: Admin, target: Plan, paths: directories.Directories) -> dict[Place, tuple[int, ...]]:
    """Return the current replicas, and warn about lost racks. Raises CommandError if the plan is impossible."""
    registered = (await admin.describe_cluster()).brokers
    brokers = {each.node.id: each.node.rack for each in registered}
    topics = await admin.describe_topics(sorted({topic for topic, _ in target}))
    counts = {name: len(found.partitions) for name, found in topics.items() if not isinstance(found, BrokerError)}
    problems = list(problems_of(target, counts, brokers)) or await directories.problems_of(admin, paths)
    if problems:
        raise CommandError("; ".join(problems) + ". Nothing was started.")
    current = await current_replicas(admin, target)
    for warning in lost_racks(target, current, brokers):
        say(f"barnabas: warning: {warning}", err=True)
    new = {broker for place, replicas in target.items() for broker in replicas if broker not in current.get(place, ())}
    for broker in (each.node.id for each in registered if each.fenced and each.node.id in new):
        say(f"barnabas: warning: broker {broker} is down; the moves to it wait until it is back", err=True)
    return current


def _broker_ids(text: str) -> list[int]:
    parts = [part.strip() for part in text.split(",")]
    if not all(part.isdecimal() for part in parts):
        raise UsageError(f"--brokers {text!r} is not a list of ids such as 1,2,3")
    ids = list(map(int, parts))
    if len(set(ids)) < len(ids):
        raise UsageError(f"--brokers {text!r} names a broker twice")
    return ids


def _state(place: Place, wanted: Iterable[int], moving: Movements, current: Plan) -> str:
    if place in moving.partitions:
        return "moving"
    if place not in current:
        return "missing"
    return "done" if tuple(wanted) == tuple(current[place]) else "elsewhere"


def _name(place: Place) -> str:
    return f"{place[0]}-{place[1]}"


def _ids(brokers: Iterable[int]) -> str:
    return ",".join(map(str, brokers))


def _place_facts(place: Place) -> dict[str, Any]:
    return {"topic": place[0], "partition": place[1]}


def _movement_facts(movement: Movement) -> Mapping[str, Any]:
    return {
        "replicas": movement.replicas,
        "adding": movement.adding,
        "removing": movement.removing,
        "copied_bytes": movement.copied,
        "total_bytes": movement.total,
    }


def _total_facts(moving: Movements) -> Mapping[str, Any]:
    return {"copied_bytes": moving.copied, "total_bytes": moving.total, "seconds_left": moving.seconds_left}


def _progress_text(moving: Movements) -> str:
    left = "unknown" if moving.seconds_left is None else duration_text(1000 * round(moving.seconds_left))
    return f"{bytes_text(moving.copied)} of {bytes_text(moving.total)} copied, time left: {left}"
