"""Shows a plan before it is carried out: each broker's load before and after, and the partitions that move."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from barnabas.cli.balance.load import ClusterLoad
from barnabas.cli.terminal.output import show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.offsets import Place
from barnabas.metadata.placement.balancing import Move
from barnabas.operations.wording import bytes_text

_ROWS: Final = 20


@dataclass(slots=True)
class Share:
    """A broker's load: its preferred leaderships, its replicas, their size, and the bytes written per second."""

    leaders: int = 0
    replicas: int = 0
    bytes: int = 0
    rate: float = 0.0


def shares(load: ClusterLoad, plan: Iterable[Move[Place]] = ()) -> dict[int, Share]:
    """The share of each broker after the plan."""
    after = {move.key: move.after for move in plan}
    found = {broker: Share() for broker in sorted(load.brokers)}
    for partition in load.partitions:
        replicas = after.get(partition.key, partition.replicas)
        for broker in replicas:
            share = found[broker]
            share.leaders += broker == replicas[0]
            share.replicas += 1
            share.bytes += partition.size
            share.rate += partition.rate
    return found


def show_plan(load: ClusterLoad, plan: Sequence[Move[Place]]) -> None:
    """Print two tables: the brokers, and the partitions that move. If many move, only the largest are shown."""
    now, then = shares(load), shares(load, plan)
    show_table(
        ("broker", "rack", "state", "leaders", "replicas", "data", "traffic"),
        (
            (
                broker,
                load.brokers[broker].rack,
                state_of(load, broker),
                _change(str(now[broker].leaders), str(then[broker].leaders)),
                _change(str(now[broker].replicas), str(then[broker].replicas)),
                _change(bytes_text(now[broker].bytes), bytes_text(then[broker].bytes)),
                _change(*(f"{bytes_text(each.rate)}/s" for each in (now[broker], then[broker])))
                if load.knows_traffic
                else "-",
            )
            for broker in now
        ),
    )
    if not plan:
        return
    say("")
    shown = sorted(plan, key=lambda move: (-move.bytes, move.key))[:_ROWS]
    show_table(
        ("partition", "replicas", "new replicas", "to copy"),
        ((name_of(move.key), _ids(move.before), _ids(move.after), bytes_text(move.bytes)) for move in shown),
    )
    if len(plan) > len(shown):
        say(f"and {len(plan) - len(shown)} more; --json and --save list them all")


def plan_facts(load: ClusterLoad, plan: Sequence[Move[Place]]) -> dict[str, Any]:
    """The plan, for JSON output."""
    now, then = shares(load), shares(load, plan)
    return {
        "brokers": [
            {
                "id": broker,
                "rack": load.brokers[broker].rack,
                "state": state_of(load, broker),
                "before": _share_facts(load, now[broker]),
                "after": _share_facts(load, then[broker]),
            }
            for broker in now
        ],
        **move_facts(plan),
    }


def move_facts(plan: Sequence[Move[Place]]) -> dict[str, Any]:
    """The partitions that move, for programs."""
    partitions = [
        {
            "topic": move.key[0],
            "partition": move.key[1],
            "before": move.before,
            "after": move.after,
            "bytes_to_copy": move.bytes,
        }
        for move in plan
    ]
    return {"partitions": partitions, "bytes_to_copy": sum(move.bytes for move in plan)}


def summary(plan: Sequence[Move[Place]]) -> str:
    """The effect of a plan, as a sentence without its final punctuation."""
    moving = [move for move in plan if set(move.before) != set(move.after)]
    leaders = len(plan) - len(moving)
    parts = []
    if moving:
        parts.append(
            f"{counted(len(moving))} to other brokers ({bytes_text(sum(move.bytes for move in plan))} to copy)"
        )
    if leaders:
        parts.append(f"the leadership of {counted(leaders)}")
    return " and ".join(parts)


def counted(partitions: int) -> str:
    """A number of partitions in words."""
    return f"{partitions} partition" + "s" * (partitions != 1)


def name_of(place: Place) -> str:
    """A partition's name, as Kafka's tools write it."""
    return f"{place[0]}-{place[1]}"


def state_of(load: ClusterLoad, broker: int) -> str:
    """A broker as the planner sees it."""
    if broker in load.unregistered:
        return "unregistered"
    if broker in load.down:
        return "down"
    if broker in load.silent:
        return "silent"
    return "leaves" if load.brokers[broker].leaves else "active"


def _share_facts(load: ClusterLoad, share: Share) -> Mapping[str, Any]:
    return {
        "leaders": share.leaders,
        "replicas": share.replicas,
        "bytes": share.bytes,
        "bytes_per_second": round(share.rate) if load.knows_traffic else None,
    }


def _change(before: str, after: str) -> str:
    return before if before == after else f"{before} -> {after}"


def _ids(brokers: Iterable[int]) -> str:
    return ",".join(map(str, brokers))
