"""The list of ACLs, and the actions that add and remove them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from starlette.responses import Response

from barnabas.console.access.asking import part, until_shown
from barnabas.console.frame import AS_USER, Action, Field, Form, Listing, Plan, Problem, Visit, listing
from barnabas.operations.access.acls import OF_CONSUMER, OF_PRODUCER, OPERATIONS, principal_of, without_effect
from barnabas.operations.wording import counted
from barnabas.protocol.acls import (
    ANYTHING,
    CLUSTER_NAME,
    Acl,
    AclFilter,
    AclOperation,
    AclPattern,
    AclPermission,
    AclResource,
    text_of,
)

RESOURCES: Final = {text_of(each): each for each in OPERATIONS}
OPERATION_NAMES: Final = {text_of(each): each for each in AclOperation if each > AclOperation.ANY}
_PERMISSIONS: Final = {"allow": AclPermission.ALLOW, "deny": AclPermission.DENY}


def values_of(acl: Acl) -> dict[str, str]:
    """An ACL as a row, and as the values of the form that removes it."""
    return {
        "user": acl.principal,
        "permission": text_of(acl.permission),
        "operation": text_of(acl.operation),
        "type": text_of(acl.resource),
        "name": acl.name,
        "prefix": "1" if acl.pattern == AclPattern.PREFIXED else "",
        "host": acl.host,
    }


def acl_rows(visit: Visit, acls: Iterable[Acl]) -> Listing[dict[str, str]]:
    """The page of these ACLs that the URL asks for."""
    sorts = {
        "user": lambda acl: (acl.principal, acl.resource, acl.name, acl.operation),
        "resource": lambda acl: (acl.resource, acl.name, acl.principal, acl.operation),
    }
    page = listing(visit, acls, sorts)
    return Listing(page.view, [values_of(acl) for acl in page], page.total, page.page, page.pages)


async def acl_list(visit: Visit) -> Response:
    """All ACLs, or with `type` and `name` those that cover one resource."""
    kind, name = visit.query.choice("type", RESOURCES, ""), visit.query.raw("name") or None
    pattern = AclPattern.ANY if name is None else AclPattern.MATCH
    acls = await part(
        visit.admin.describe_acls(AclFilter(RESOURCES.get(kind, AclResource.ANY), name, pattern=pattern)), []
    )
    return visit.render(
        "access/acls.html", acls=acls, rows=acl_rows(visit, acls.value), kind=kind, name=name, kinds=RESOURCES
    )


def resource_in(form: Form) -> tuple[AclResource, str]:
    """The type and the name that a form gives."""
    resource, name = RESOURCES[form.choice("type", RESOURCES)], form.raw("name")
    if resource == AclResource.CLUSTER:
        return resource, CLUSTER_NAME
    if not name:
        raise Problem("Name the resource.", field="name")
    return resource, principal_of(name) if resource == AclResource.USER else name


def resource_words(resource: AclResource, name: str) -> list[str]:
    """The options of `barnabas acl` that name a resource."""
    return ["--cluster"] if resource == AclResource.CLUSTER else [f"--{text_of(resource)}", name]


def _words(acl: Acl) -> list[str]:
    prefix = ["--prefix"] if acl.pattern == AclPattern.PREFIXED else []
    return [*resource_words(acl.resource, acl.name), *prefix]


def _pattern(form: Form, resource: AclResource) -> AclPattern:
    return AclPattern.PREFIXED if form.flag("prefix") and resource != AclResource.CLUSTER else AclPattern.LITERAL


def _creation(visit: Visit, acls: Sequence[Acl], command: list[str]) -> Plan:
    principal, denies = acls[0].principal, acls[0].permission == AclPermission.DENY

    async def is_shown() -> bool:
        return set(acls) <= set(await visit.admin.describe_acls(AclFilter(principal=principal)))

    async def run() -> str:
        for error in (await visit.admin.create_acls(acls)).values():
            if error is not None:
                raise error
        await until_shown(is_shown)
        return f"Added {counted(len(acls), 'ACL')} for {principal}."

    reasons = dict.fromkeys(filter(None, map(without_effect, acls)))
    return Plan(
        f"Add {counted(len(acls), 'ACL')} for {principal}",
        command,
        run,
        then=visit.url("access", "acls", q=principal),
        changes=[str(acl) for acl in acls],
        warnings=[
            *(f"This has no effect: {why}." for why in reasons),
            *(["A denial wins over every other ACL. Running clients may be refused."] if denies else []),
        ],
        confirm=principal if denies else None,
    )


async def _plan_add(visit: Visit, form: Form) -> Plan:
    principal, permission = principal_of(form.raw("user")), form.choice("permission", _PERMISSIONS, "allow")
    (resource, name), host = resource_in(form), form.text("host", ANYTHING)
    operations = list(dict.fromkeys(form.all("operations")))
    if not operations or not set(operations) <= OPERATION_NAMES.keys():
        raise Problem("Choose at least one operation from the list.", field="operations")
    acls = [
        Acl(resource, name, principal, OPERATION_NAMES[each], _PERMISSIONS[permission], _pattern(form, resource), host)
        for each in operations
    ]
    more = [*([] if host == ANYTHING else ["--from", host]), *(["--yes"] if permission == "deny" else [])]
    return _creation(visit, acls, ["acl", permission, *_words(acls[0]), *more, *_after(principal, *operations)])


def _after(*arguments: str) -> list[str]:
    return ["--", *arguments] if arguments[0].startswith("-") else [*arguments]


async def _plan_grant(visit: Visit, form: Form) -> Plan:
    principal, role = principal_of(form.raw("user")), form.choice("role", ("producer", "consumer", "both"))
    roles = {name: of for name, of in (("producer", OF_PRODUCER), ("consumer", OF_CONSUMER)) if role in (name, "both")}
    resources = {AclResource.TOPIC: form.raw("topic")}
    if "consumer" in roles:
        if not form.raw("group"):
            raise Problem("A consumer needs a group.", field="group")
        resources[AclResource.GROUP] = form.raw("group")
    acls = dict.fromkeys(
        Acl(resource, name, principal, operation, pattern=_pattern(form, resource))
        for resource, name in resources.items()
        for needs in roles.values()
        for operation in needs.get(resource, ())
    )
    options = [word for resource in resources.items() for word in resource_words(*resource)]
    options += [*(f"--{name}" for name in roles), *(["--prefix"] if form.flag("prefix") else [])]
    return _creation(visit, list(acls), ["acl", "allow", *options, *_after(principal)])


async def _plan_remove(visit: Visit, form: Form) -> Plan:
    resource, operation = RESOURCES[form.choice("type", RESOURCES)], form.choice("operation", OPERATION_NAMES)
    acl = Acl(
        resource,
        form.raw("name"),
        form.raw("user"),
        OPERATION_NAMES[operation],
        _PERMISSIONS[form.choice("permission", _PERMISSIONS)],
        AclPattern.PREFIXED if form.flag("prefix") else AclPattern.LITERAL,
        form.raw("host", ANYTHING),
    )
    exact = AclFilter(acl.resource, acl.name, acl.principal, acl.operation, acl.permission, acl.pattern, acl.host)
    found = await visit.admin.describe_acls(replace(exact, permission=AclPermission.ANY))
    if acl not in found:
        raise Problem(f"There is no ACL {acl}.", 404, "It may have been removed already.")

    async def is_shown() -> bool:
        return not await visit.admin.describe_acls(exact)

    async def run() -> str:
        await visit.admin.delete_acls(exact)
        await until_shown(is_shown)
        return f"Removed the ACL {acl}."

    effect = "Running clients may be refused." if acl.permission == AclPermission.ALLOW else "The user may gain access."
    return Plan(
        f"Remove an ACL of {acl.principal}",
        ["acl", "remove", *_words(acl), "--from", acl.host, "--yes", *_after(acl.principal, operation)],
        run,
        then=visit.url("access", "acls", q=acl.principal),
        changes=[str(acl)],
        warnings=[effect, *(f"The command below would also remove: {other}." for other in found if other != acl)],
        confirm=acl.principal,
    )


_USER: Final = Field("user", "User", required=True, help="`alice`, or `User:alice`. `*` is everybody.")
ADD: Final = Action(
    "acl-add",
    "Add ACLs",
    AS_USER,
    _plan_add,
    [
        _USER,
        Field("permission", "Permission", "select", choices=list(_PERMISSIONS)),
        Field("operations", "Operations", "checkboxes", choices=list(OPERATION_NAMES)),
        Field("type", "Type of resource", "select", choices=list(RESOURCES)),
        Field("name", "Name of the resource", help="`*` is every name. The cluster needs none."),
        Field("prefix", "The name is a prefix", "checkbox"),
        Field("host", "From", default=ANYTHING, help="An address, or `*` for all."),
    ],
)
GRANT: Final = Action(
    "acl-grant",
    "Allow an application",
    AS_USER,
    _plan_grant,
    [
        _USER,
        Field(
            "role",
            "It may",
            "select",
            choices=[("producer", "produce"), ("consumer", "consume"), ("both", "produce and consume")],
        ),
        Field("topic", "Topic", required=True),
        Field("group", "Group", help="Only a consumer needs one."),
        Field("prefix", "The names are prefixes", "checkbox"),
    ],
    "This adds all the ACLs that a producer or a consumer needs.",
)
REMOVE: Final = Action("acl-remove", "Remove ACL", AS_USER, _plan_remove)
