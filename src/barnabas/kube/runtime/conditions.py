"""The status that an outcome gives a resource. The same outcome gives the same status, whatever the time."""

from typing import Any, Final

import msgspec

from barnabas.kube.api.objects import Object, timestamp
from barnabas.kube.runtime.kinds import Condition, Outcome

_LONGEST_MESSAGE: Final = 4000


def conditions_of(item: Object) -> dict[str, Object]:
    return {condition["type"]: condition for condition in (item.get("status") or {}).get("conditions") or ()}


def is_ready(item: Object) -> bool:
    return conditions_of(item).get("Ready", {}).get("status") == "True"


def with_fields(item: Object, status: msgspec.Struct | None) -> Object:
    """The resource's status, with the fields of its kind replaced."""
    old: Object = item.get("status") or {}
    if status is None:
        return old
    kept = {name: old[name] for name in ("conditions", "observedGeneration") if name in old}
    return {**_as_stored(msgspec.to_builtins(status, str_keys=True, order="deterministic")), **kept}


def status_after(item: Object, outcome: Outcome[Any], generation: int, now: float) -> Object:
    conditions = [Condition("Ready", outcome.ready, outcome.reason, outcome.message), *outcome.conditions]
    if outcome.warnings:
        conditions.append(Condition("Warning", True, "SeeMessage", "; ".join(outcome.warnings)))
    before = conditions_of(item)
    return with_fields(item, outcome.status) | {
        "conditions": [_written(each, before.get(each.type, {}), generation, now) for each in conditions],
        "observedGeneration": generation,
    }


def _written(condition: Condition, before: Object, generation: int, now: float) -> Object:
    status = str(bool(condition.status))
    since = before.get("lastTransitionTime") if before.get("status") == status else None
    return {
        "type": condition.type,
        "status": status,
        "reason": condition.reason,
        "message": condition.message[:_LONGEST_MESSAGE].encode(errors="replace").decode(),
        "lastTransitionTime": since or timestamp(now),
        "observedGeneration": generation,
    }


def _as_stored(value: Any) -> Any:
    """The API server drops nulls, and returns tuples as lists."""
    if isinstance(value, dict):
        return {name: _as_stored(each) for name, each in value.items() if each is not None}
    return [_as_stored(each) for each in value] if isinstance(value, list | tuple) else value
