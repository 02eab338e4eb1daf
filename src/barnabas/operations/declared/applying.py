"""Makes a plan, lets the servers check it, and carries it out. No state is kept, so any run can follow a broken one."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final

import trio

from barnabas.client.admin import QuotaEntity
from barnabas.client.config_kinds import GROUP
from barnabas.client.errors import BrokerError, ClientError
from barnabas.operations.declared import subjects
from barnabas.operations.declared.declaration import Declaration
from barnabas.operations.declared.observing import observe, with_claims
from barnabas.operations.declared.planning import ApplyPlan, PlanLine, plan_changes
from barnabas.operations.declared.platform import Platform, registry_of, workers_of
from barnabas.operations.declared.reading import read_declaration
from barnabas.operations.declared.results import Result
from barnabas.operations.declared.topics import MOVING, apply_topics, check_topics
from barnabas.operations.declared.users import apply_users
from barnabas.operations.errors import OperationError

_PAUSES: Final = (0, 0.05, 0.1, 0.2, 0.4, 0.8, 1.5, 3, 4)


class ApplyFailed(OperationError):
    """`failures` says what was refused. If `began`, the changes before those were made."""

    def __init__(self, failures: Iterable[PlanLine], *, began: bool) -> None:
        self.failures, self.began = list(failures), began
        lines = [f"{each.place}: {each}" if each.place else str(each) for each in self.failures]
        end = "stopped here; apply the file again to make the remaining changes" if began else "nothing was changed"
        super().__init__("\n".join([*lines, end]))


async def apply_file(platform: Platform, path: str | os.PathLike[str], *, delete: bool = False) -> ApplyPlan:
    """Make the cluster as the file says, and return the plan that did it. Raises InvalidInput or ApplyFailed."""
    plan = await plan_apply(platform, read_declaration(path), delete=delete)
    await execute_apply(platform, plan)
    return plan


async def plan_apply(
    platform: Platform, declaration: Declaration, *, delete: bool = False, reset_secrets: bool = False
) -> ApplyPlan:
    """Compare, and ask the servers whether they would take the changes. Changes nothing.

    `delete`: remove what is in the scope but not in the file. `reset_secrets`: send secrets even if they seem right.
    """
    state = await with_claims(platform, declaration, await observe(platform, declaration, declaration.sections))
    plan = plan_changes(declaration, state, delete=delete, reset_secrets=reset_secrets)
    admin, steps = platform.admin, plan.steps
    for version in steps.versions:
        objections = await subjects.objections_to(registry_of(platform), plan, version)
        plan.refusals.extend(plan.lines("schema", version.subject, objections))
    plan.refusals.extend(_failures(plan, "topic", await check_topics(admin, steps.topics)))
    if steps.groups:
        plan.refusals.extend(
            _failures(plan, "group", await admin.alter_configs(GROUP, steps.groups, validate_only=True))
        )
    if quotas := {QuotaEntity(user=each.wanted.name): each.quotas for each in steps.users if each.quotas}:
        responses = await admin.alter_quotas(quotas, validate_only=True)
        plan.refusals.extend(_failures(plan, "user", {entity.user: error for entity, error in responses.items()}))
    if steps.quotas:
        plan.refusals.extend(_failures(plan, "quota", await admin.alter_quotas(steps.quotas, validate_only=True)))
    for name, connector in steps.connectors.items():
        if connector.config is not None:
            with _about(plan, "connector", name, began=False):
                objections = await workers_of(platform).objections(connector.config)
            plan.refusals.extend(plan.lines("connector", name, map(declaration.scrubbed, objections)))
    return plan


async def execute_apply(platform: Platform, plan: ApplyPlan) -> list[PlanLine]:
    """Carry out a fresh plan. Returns the changes that are still under way, such as moves of replicas.

    Raises ApplyFailed at the first failure. Topics and subjects are deleted only after all else has worked.
    """
    if plan.refusals:
        raise ApplyFailed(plan.refusals, began=False)
    admin, steps = platform.admin, plan.steps
    await _change_schemas(platform, plan)
    if steps.groups:  # before the topics, so that no worker finds a queue without them
        _check(plan, "group", await admin.alter_configs(GROUP, steps.groups))
    _check(plan, "topic", await apply_topics(admin, steps.topics))
    for name in steps.old_connectors:
        with _about(plan, "connector", name):
            await workers_of(platform).delete(name)
    _check(plan, "user", await apply_users(admin, steps.users))
    if steps.quotas:
        _check(plan, "quota", await admin.alter_quotas(steps.quotas))
    if steps.connectors:  # a task fails for good if a broker does not know its user yet
        await _unseen(platform, plan, [each for each in plan.changes if each.kind == "user"])
    for name, connector in steps.connectors.items():
        with _about(plan, "connector", name):
            await workers_of(platform).carry_out(name, connector, plan.declaration.connectors[name].state)
    if steps.old_topics:
        _check(plan, "topic", await admin.delete_topics(steps.old_topics))
    for name in steps.old_subjects:
        with _about(plan, "schema", name):
            await registry_of(platform).delete_subject(name)
    return await _unseen(platform, plan, plan.changes)


async def _change_schemas(platform: Platform, plan: ApplyPlan) -> None:
    for name, level in plan.steps.levels.items():
        with _about(plan, "schema", name):
            await subjects.change_level(registry_of(platform), name, level)
    numbers, levels = dict(plan.state.schemas.numbers), plan.declaration.subjects
    for version in plan.steps.versions:
        with _about(plan, "schema", name := version.subject):
            numbers[name, version.entry] = await subjects.register(
                registry_of(platform), version, levels[name], numbers
            )


async def _unseen(platform: Platform, plan: ApplyPlan, changes: list[PlanLine]) -> list[PlanLine]:
    """Servers show a change a moment after they took it. Waits for that, and returns the changes that take longer."""
    for pause in _PAUSES:
        if not changes:
            break
        await trio.sleep(pause)
        changed = {(each.kind, each.name) for each in changes}
        state = await observe(platform, plan.declaration, {f"{kind}s" for kind, _ in changed})
        left = plan_changes(plan.declaration, state, delete=plan.delete).changes
        changes = [each for each in left if (each.kind, each.name) in changed]
    return changes


@contextmanager
def _about(plan: ApplyPlan, kind: str, name: str, *, began: bool = True) -> Iterator[None]:
    try:
        yield
    except (ClientError, OperationError) as error:
        raise ApplyFailed(plan.lines(kind, name, [plan.declaration.scrubbed(str(error))]), began=began) from None


def _check(plan: ApplyPlan, kind: str, outcomes: Mapping[Any, Result | BrokerError | None]) -> None:
    if failures := list(_failures(plan, kind, outcomes)):
        raise ApplyFailed(failures, began=True)


def _failures(plan: ApplyPlan, kind: str, outcomes: Mapping[Any, Result | BrokerError | None]) -> Iterator[PlanLine]:
    for name, outcome in outcomes.items():
        if outcome is not None:
            texts = [*outcome.refusals, *outcome.waits] if isinstance(outcome, Result) else [str(outcome)]
            yield from plan.lines(
                kind, name, [each.removeprefix(f"{kind} {name}: ") for each in texts if each != MOVING]
            )
