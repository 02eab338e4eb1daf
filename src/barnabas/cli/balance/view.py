"""Shows a plan before it is carried out: each broker's load before and after, and the partitions that move."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from barnabas.cli.terminal.output import show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.metadata.placement.balancing import Move
from barnabas.operations.balance.load import ClusterLoad
from barnabas.operations.balance.planning import (
    Share,
    shares,
    state_of,
)
from barnabas.operations.wording import bytes_text, name_of
from barnabas.protocol.types import TopicPartition

_ROWS: Final = 20


def show_plan(load: ClusterLoad, plan: Sequence[Move[TopicPartition]]) -> None:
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


def plan_facts(load: ClusterLoad, plan: Sequence[Move[TopicPartition]]) -> dict[str, Any]:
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


def move_facts(plan: Sequence[Move[TopicPartition]]) -> dict[str, Any]:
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
