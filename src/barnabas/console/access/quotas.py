"""The list of quotas, and the actions that set and remove them."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Mapping
from dataclasses import dataclass
from typing import Any, Final

from starlette.responses import Response

from barnabas.client.admin import QuotaEntity
from barnabas.console.access.asking import part, until_shown
from barnabas.console.frame import AS_USER, Action, Field, Form, Plan, Problem, Visit, listing
from barnabas.operations.access.quotas import OF_ADDRESSES, OF_BYTES, QUOTAS, alter_quotas, parse_quota
from barnabas.operations.errors import InvalidInput
from barnabas.operations.wording import bytes_text

_KINDS: Final = (("user", "--user", "user"), ("client", "--client-id", "client id"), ("ip", "--ip", "address"))
"""The name in a form, the command's option, and the noun, in the order of QuotaEntity's fields."""
_MEANINGS: Final = {
    "producer_byte_rate": "Bytes that it may write in a second, such as `10MB`.",
    "consumer_byte_rate": "Bytes that it may read in a second.",
    "request_percentage": "Its share of a thread's time, in percent.",
    "controller_mutation_rate": "Partitions that it may create or delete in a second.",
    "connection_creation_rate": "New connections in a second. This is the only quota for an address.",
}


@dataclass(frozen=True, slots=True)
class QuotaRow:
    """`values` name the entity in a form."""

    entity: str
    quota: str
    value: float
    values: Mapping[str, str]

    @property
    def exact(self) -> str:
        return f"{self.value:.15g}"

    @property
    def text(self) -> str:
        if self.quota in OF_BYTES:
            return f"{bytes_text(self.value)}/s"
        return f"{self.exact}%" if self.quota == "request_percentage" else f"{self.exact}/s"


def _names(entity: QuotaEntity) -> list[tuple[tuple[str, str, str], str]]:
    named = zip(_KINDS, (entity.user, entity.client_id, entity.ip), strict=True)
    return [(kind, name) for kind, name in named if name is not None]


def quota_rows(quotas: Mapping[QuotaEntity, Mapping[str, float]]) -> list[QuotaRow]:
    """A row for each quota of each entity."""
    rows = []
    for entity, limits in quotas.items():
        values = {kind if name else f"{kind}_defaults": name or "1" for (kind, _, _), name in _names(entity)}
        rows += [QuotaRow(str(entity), quota, value, values) for quota, value in limits.items()]
    return sorted(rows, key=lambda row: (row.entity, row.quota))


async def quota_list(visit: Visit) -> Response:
    quotas = await part(visit.admin.describe_quotas(), {})
    rows = listing(visit, quota_rows(quotas.value), text=lambda row: f"{row.entity} {row.quota}")
    return visit.render("access/quotas.html", quotas=quotas, rows=rows)


def _entity_in(form: Form) -> QuotaEntity:
    for kind, _, noun in _KINDS:
        if form.raw(kind) and form.flag(f"{kind}_defaults"):
            raise Problem(f"Name one {noun}, or choose the default, but not both.", field=kind)
    entity = QuotaEntity(*("" if form.flag(f"{kind}_defaults") else form.raw(kind) or None for kind, _, _ in _KINDS))
    if entity == QuotaEntity():
        raise Problem("Name a user, a client id or an address, or choose a default.", field="user")
    return entity


def _options(entity: QuotaEntity) -> list[str]:
    pairs = ([option, name] if name else [f"--{kind}-defaults"] for (kind, option, _), name in _names(entity))
    return [word for pair in pairs for word in pair]


def _change(
    visit: Visit, entity: QuotaEntity, quotas: Mapping[str, float | None], message: str
) -> Callable[[], Coroutine[Any, Any, str]]:
    async def is_shown() -> bool:
        now = await _limits(visit, entity)
        return all(now.get(name) == value for name, value in quotas.items())

    async def run() -> str:
        await alter_quotas(visit.admin, entity, quotas)
        await until_shown(is_shown)
        return message

    return run


async def _limits(visit: Visit, entity: QuotaEntity) -> Mapping[str, float]:
    return (await visit.admin.describe_quotas(entity, exact=True)).get(entity, {})


async def _plan_set(visit: Visit, form: Form) -> Plan:
    entity, quotas = _entity_in(form), {}
    for name in filter(form.text, QUOTAS):
        if (entity.ip is not None) != (name == OF_ADDRESSES):
            raise Problem(f"An address has only {OF_ADDRESSES}, and users and client ids have the others.", field=name)
        try:
            quotas[name] = parse_quota(name, form.text(name))
        except InvalidInput as error:
            raise Problem(f"{error}.", field=name) from None
    if not quotas:
        raise Problem("Give a value for at least one quota.", field=QUOTAS[0])
    if refusal := (await visit.admin.alter_quotas({entity: quotas}, validate_only=True)).get(entity):
        raise refusal
    old = {row.quota: row.text for row in quota_rows({entity: await _limits(visit, entity)})}
    is_odd = any(name.startswith("User:") or "*" in name or name == "<default>" for _, name in _names(entity))
    return Plan(
        f"Limit {entity}",
        ["quota", "set", *(f"{name}={form.text(name)}" for name in quotas), *_options(entity)],
        _change(visit, entity, quotas, f"The quotas of {entity} are set."),
        then=visit.url("access", "quotas"),
        changes=[f"{row.quota}: {old.get(row.quota, 'none')} → {row.text}" for row in quota_rows({entity: quotas})],
        warnings=["Quotas take a name literally: it has no `User:` before it, and is no pattern."] if is_odd else [],
    )


async def _plan_remove(visit: Visit, form: Form) -> Plan:
    entity, name = _entity_in(form), form.choice("quota", QUOTAS)
    if name not in await _limits(visit, entity):
        raise Problem(f"There is no {name} for {entity}.", 404, "It may have been removed already.")
    return Plan(
        f"Remove {name} of {entity}",
        ["quota", "remove", name, *_options(entity)],
        _change(visit, entity, {name: None}, f"Removed {name} of {entity}."),
        then=visit.url("access", "quotas"),
        changes=["The default applies again, if there is one."],
    )


SET: Final = Action(
    "quota-set",
    "Set quotas",
    AS_USER,
    _plan_set,
    [
        *(
            field
            for kind, _, noun in _KINDS
            for field in (
                Field(kind, noun.capitalize()),
                Field(f"{kind}_defaults", f"Each {noun} without a quota of its own", "checkbox"),
            )
        ),
        *(Field(name, name, help=_MEANINGS[name]) for name in QUOTAS),
    ],
    "Each broker enforces a quota by itself. A quota that you leave empty stays as it is.",
)
REMOVE: Final = Action("quota-remove", "Remove quota", AS_USER, _plan_remove)
