"""Finds, checks and registers declared schemas. Only the registry judges whether two texts are the same schema."""

from __future__ import annotations

from collections.abc import Awaitable, Mapping
from dataclasses import replace
from typing import TypeVar

import trio

from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Reference, Schema
from barnabas.operations.declared.declaration import DEFAULT_LEVEL, Declaration, WantedVersion
from barnabas.operations.declared.planning import ApplyPlan
from barnabas.operations.declared.scope import qualified
from barnabas.operations.declared.state import RealSchemas
from barnabas.operations.errors import OperationError
from barnabas.operations.schemas.reasons import read_reasons
from barnabas.operations.schemas.subjects import own_level, removed_with_level, set_level

T = TypeVar("T")
Numbers = Mapping[tuple[str, int], int]


async def observe_schemas(registry: SchemaRegistry, wanted: Declaration) -> RealSchemas:
    latest, levels, resets = {}, {}, {}
    for name, level in wanted.subjects.items():
        if versions := await _if_found(registry.versions(name)):
            latest[name] = max(versions)
        if level is not None:
            levels[name] = await own_level(registry, name) or DEFAULT_LEVEL
        if level == DEFAULT_LEVEL:
            resets[name] = await removed_with_level(registry, name)
    numbers: dict[tuple[str, int], int] = {}
    for version in wanted.versions:
        schema = await _resolved(registry, version, numbers) if version.subject in latest else None
        if schema and (number := await _number_of(registry, version.subject, schema)):
            numbers[version.subject, version.entry] = number
    names = await registry.subjects() if wanted.scope.patterns else []
    others = [name for name in names if name in wanted.scope and name not in wanted.subjects]
    return RealSchemas(latest, levels, numbers, await _referrers(registry, others, names), resets)


async def objections_to(registry: SchemaRegistry, plan: ApplyPlan, version: WantedVersion) -> list[str]:
    """A registry cannot judge a schema by references, versions or a level that it does not have yet."""
    name, real = version.subject, plan.state.schemas
    for each in version.references:
        target = qualified(each.subject, name)
        is_coming = each.entry or any(new.subject == target for new in plan.steps.versions)
        if not is_coming and not await _if_found(registry.version(target, each.version or "latest")):
            return [f"it refers to {target}, version {each.version or 'latest'}, which does not exist"]
    if (schema := await _resolved(registry, version, real.numbers)) is None:
        return []
    try:
        response = await _if_found(registry.check(name, schema))
    except SchemaRegistryError as error:
        if error.retriable:
            raise
        return [str(error)]
    is_next = version.entry == 1 or (name, version.entry - 1) in real.numbers
    is_binding = name not in real.latest or (is_next and version.checked and name not in plan.steps.levels)
    if response is None or response.is_compatible or not is_binding:
        return []
    reasons = read_reasons(response.reasons, schema.text).reasons
    return [f"the registry refuses it: {'; '.join(map(str, reasons)) or 'it is not compatible'}"]


async def change_level(registry: SchemaRegistry, subject: str, level: str | None) -> None:
    await set_level(registry, subject, None if level == DEFAULT_LEVEL else level)


async def register(registry: SchemaRegistry, version: WantedVersion, level: str | None, numbers: Numbers) -> int:
    """Returns the number that the version got."""
    if (schema := await _resolved(registry, version, numbers)) is None:
        raise OperationError("it refers to a version that does not exist")
    try:
        if not version.checked:
            await change_level(registry, version.subject, "NONE")
        await registry.register(version.subject, schema)
    finally:
        if not version.checked:
            with trio.CancelScope(shield=True):
                await change_level(registry, version.subject, level)
    for pause in 0, 0.1, 0.5, 2, 5:  # a follower may not have read it yet
        await trio.sleep(pause)
        if number := await _number_of(registry, version.subject, schema):
            return number
    raise OperationError("the registry took the schema, but does not find it")


async def _resolved(registry: SchemaRegistry, version: WantedVersion, numbers: Numbers) -> Schema | None:
    """None if the registry lacks a version that it refers to."""
    references = []
    for each in version.references:
        target = qualified(each.subject, version.subject)
        if each.entry:
            number = numbers.get((target, each.entry))
        else:
            found = await _if_found(registry.version(target, each.version or "latest"))
            number = found.version if found else None
        if number is None:
            return None
        references.append(Reference(each.name, each.subject, number))
    return replace(version.schema, references=tuple(references))


async def _number_of(registry: SchemaRegistry, subject: str, schema: Schema) -> int | None:
    """An invalid schema has none, and `objections_to` says what is wrong with it."""
    for normalize in False, True:
        if found := await _if_found(registry.look_up(subject, schema, normalize=normalize), also=422):
            return found.version
    return None


async def _referrers(registry: SchemaRegistry, subjects: list[str], every: list[str]) -> dict[str, set[str]]:
    """Each context counts its own ids. So in a registry with contexts, an id does not tell the subject."""
    ids = {
        name: {id for number in await registry.versions(name) for id in await registry.referenced_by(name, number)}
        for name in subjects
    }
    if not (any(ids.values()) and any(name.startswith(":.") for name in every)):
        return {name: {user for id in ids[name] for user, _ in await registry.uses(id)} for name in subjects}
    found: dict[str, set[str]] = {name: set() for name in subjects}
    for user in every:
        for number in await registry.versions(user):
            references = (await registry.version(user, number)).schema.references
            for name in found.keys() & {qualified(each.subject, user) for each in references}:
                found[name].add(user)
    return found


async def _if_found(call: Awaitable[T], also: int | None = None) -> T | None:
    try:
        return await call
    except SchemaRegistryError as error:
        if error.status not in (404, also):
            raise
        return None
