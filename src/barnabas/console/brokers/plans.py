"""What the actions that move partitions share: their fields, the preview of a plan, and the report of its outcome.

The cluster carries out the moves, and a job only watches them. If the job is stopped or the console ends, the moves go
on and keep their throttles. `moves` finds both in the cluster again, so the console needs no memory of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from barnabas.console.frame import Field, Form, Problem
from barnabas.metadata.placement.balancing import Move
from barnabas.operations.arguments import checked_rate
from barnabas.operations.balance.load import ClusterLoad
from barnabas.operations.balance.planning import shares, state_of
from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_bytes
from barnabas.operations.wording import bytes_text
from barnabas.protocol.types import TopicPartition

BROKER: Final = Field("broker", kind="hidden")
THROTTLE: Final = Field(
    "throttle",
    "Throttle",
    placeholder="10MB",
    help="Bytes per second that each broker may copy. If empty, the moves take all that the network gives.",
)
IF_STOPPED: Final = (
    "The cluster carries out the moves, even if you stop this job or the console ends. "
    "Under Brokers, Moves, you can watch or cancel them, and remove their throttles."
)
_SHOWN: Final = 50


def broker_of(form: Form) -> int:
    """The broker that an action is about."""
    broker = form.number("broker", least=0, most=(1 << 31) - 1)
    if broker is None:
        raise Problem("Choose a broker in the list of brokers.")
    return broker


def throttle_of(form: Form) -> tuple[int | None, list[str]]:
    """The rate in bytes per second, and the options that make a command wait for the moves at that rate."""
    text = form.text("throttle")
    try:
        rate = checked_rate(parse_bytes(text, "The throttle")) if text else None
    except InvalidInput as error:
        raise Problem(f"{error}.", field="throttle") from None
    return rate, ["--throttle", text] if text else ["--wait"]


def throttle_text(rate: int | None) -> str:
    """A line of a preview."""
    if rate is None:
        return "Nothing limits the copying, so clients may be slower meanwhile."
    return f"Each broker copies at most {bytes_text(rate)} a second. The throttles are removed when the moves are done."


def preview(load: ClusterLoad, plan: Sequence[Move[TopicPartition]]) -> dict[str, Any]:
    """The context of `brokers/plan_preview.html`."""
    now, then = shares(load), shares(load, plan)
    return {
        "shares": [(each, load.brokers[each].rack, state_of(load, each), now[each], then[each]) for each in now],
        "knows_traffic": load.knows_traffic,
        "moves": sorted(plan, key=lambda move: (-move.bytes, move.key))[:_SHOWN],
        "more": max(len(plan) - _SHOWN, 0),
    }
