"""`barnabas acl allow|deny|list|remove|check`: who may do what."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated, Any

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm, will_ask
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import EXIT_FAILED, UsageError
from barnabas.cli.security.acl_choice import Choice, operation_of
from barnabas.cli.terminal.output import error_json, show_failures, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client import Acl, AclFilter, AclPattern, AclPermission, AclResource
from barnabas.operations.access.acls import decide, is_address, principal_of, without_effect
from barnabas.protocol.acls import CLUSTER_NAME, text_of

if TYPE_CHECKING:
    from barnabas.client import Admin

app = noun("Permissions (ACLs): who may do what.")

Principal = Annotated[str, typer.Argument(metavar="USER", help="alice, or User:alice. '*': everybody.")]
MaybePrincipal = Annotated[str | None, typer.Argument(metavar="[USER]", show_default=False)]
Operations = Annotated[
    list[str] | None,
    typer.Argument(metavar="[OPERATION]...", help="read, write, describe, ..., all", show_default=False),
]
TopicNames = Annotated[list[str] | None, typer.Option("--topic", metavar="TOPIC", help="A topic. '*': all.")]
GroupNames = Annotated[list[str] | None, typer.Option("--group", metavar="GROUP", help="A consumer group.")]
TransactionalIds = Annotated[list[str] | None, typer.Option("--transactional-id", metavar="TRANSACTIONAL_ID")]
OnCluster = Annotated[bool, typer.Option("--cluster", help="The cluster as a whole.")]
Tokens = Annotated[list[str] | None, typer.Option("--delegation-token", metavar="ID")]
Users = Annotated[list[str] | None, typer.Option("--user", metavar="USER", help="Delegation tokens of this user.")]
Prefix = Annotated[bool, typer.Option("--prefix", help="Treat the names as prefixes.")]
Hosts = Annotated[list[str] | None, typer.Option("--from", metavar="HOST", help="An address, or a range: 10.0.0.0/8.")]
AsProducer = Annotated[bool, typer.Option("--producer", help="Everything a producer needs for --topic.")]
AsConsumer = Annotated[bool, typer.Option("--consumer", help="Everything a consumer needs for --topic and --group.")]


@app.command()
def allow(
    user: Principal,
    operations: Operations = None,
    topic: TopicNames = None,
    group: GroupNames = None,
    transactional_id: TransactionalIds = None,
    cluster: OnCluster = False,
    delegation_token: Tokens = None,
    of_user: Users = None,
    prefix: Prefix = False,
    host: Hosts = None,
    producer: AsProducer = False,
    consumer: AsConsumer = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Allow a user to perform operations on topics, groups and other resources."""
    resources = _resources(topic, group, transactional_id, delegation_token, of_user, cluster=cluster)
    choice = _choice(resources, operations, host, prefix=prefix, producer=producer, consumer=consumer)
    _create(access, choice.acls(principal_of(user), AclPermission.ALLOW), as_json=as_json)


@app.command()
def deny(
    user: Principal,
    operations: Operations = None,
    topic: TopicNames = None,
    group: GroupNames = None,
    transactional_id: TransactionalIds = None,
    cluster: OnCluster = False,
    delegation_token: Tokens = None,
    of_user: Users = None,
    prefix: Prefix = False,
    host: Hosts = None,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Deny a user these operations, even if another ACL allows them."""
    resources = _resources(topic, group, transactional_id, delegation_token, of_user, cluster=cluster)
    choice = _choice(resources, operations, host, prefix=prefix)
    confirm(access, f"Deny {user} these operations", "Its running clients may be refused.", yes=yes)
    _create(access, choice.acls(principal_of(user), AclPermission.DENY), as_json=as_json)


@app.command("list")
def list_(
    user: MaybePrincipal = None,
    topic: TopicNames = None,
    group: GroupNames = None,
    transactional_id: TransactionalIds = None,
    cluster: OnCluster = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Show permissions: all of them, or only those for a user, a topic or another resource."""
    resources = _resources(topic, group, transactional_id, None, None, cluster=cluster)
    choice = Choice(resources, (), AclPattern.MATCH)
    found = with_admin(access, lambda admin: _find(admin, choice, user))
    if as_json:
        show_json([_as_json(acl) for acl in found])
    elif found:
        show_table(("user", "permission", "operation", "resource", "name", "from"), map(_row, found))
    else:
        say("no such permissions")


@app.command()
def remove(
    user: Principal,
    operations: Operations = None,
    topic: TopicNames = None,
    group: GroupNames = None,
    transactional_id: TransactionalIds = None,
    cluster: OnCluster = False,
    delegation_token: Tokens = None,
    of_user: Users = None,
    prefix: Prefix = False,
    host: Hosts = None,
    producer: AsProducer = False,
    consumer: AsConsumer = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Remove a user's permissions and denials: all of them, or those that the options name."""
    resources = _resources(topic, group, transactional_id, delegation_token, of_user, cluster=cluster)
    choice = _choice(resources, operations, host, prefix=prefix, producer=producer, consumer=consumer)
    if (producer or consumer) and not resources:
        raise UsageError("name the --topic or --group")

    wanted = list(choice.filters(principal_of(user), AclPermission.ANY))
    if will_ask(yes=yes):
        found = with_admin(access, lambda admin: _find(admin, choice, user))
        wanted = [AclFilter(**asdict(acl)) for acl in found]
        harm = "Its running clients may be refused."
        if any(acl.permission == AclPermission.DENY for acl in found):
            harm += " Without its denials, it may also gain access."
        confirm(access, f"Remove these ACLs of {user}", harm, yes=not found, losses=map(str, found))

    async def run(admin: Admin) -> list[Acl]:
        return [acl for each in wanted for acl in await admin.delete_acls(each)]

    removed = sorted(with_admin(access, run), key=str)
    if as_json:
        show_json([_as_json(acl) for acl in removed])
        return
    for acl in removed:
        say(f"removed: {acl}")
    if not removed:
        say("no such permissions")


@app.command()
def check(
    user: Principal,
    operation: Annotated[str, typer.Argument(metavar="OPERATION", help="read, write, describe, ...")],
    topic: TopicNames = None,
    group: GroupNames = None,
    transactional_id: TransactionalIds = None,
    cluster: OnCluster = False,
    host: Annotated[str, typer.Option("--from", metavar="HOST", help="The client's address.")] = "*",
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Say whether a user may do something, and why. The exit code is 1 if not."""
    resources = _resources(topic, group, transactional_id, None, None, cluster=cluster)
    if len(resources) != 1:
        raise UsageError("name one resource: --topic, --group, --transactional-id or --cluster")
    if not is_address(host):
        raise UsageError(f"--from {host}: brokers know clients by their addresses, such as 10.0.0.5")
    [(resource, name)], wanted, principal = resources, operation_of(operation), principal_of(user)

    decision = with_admin(access, lambda admin: decide(admin, principal, host, wanted, resource, name))
    allowed, reason, acl = decision.allowed, decision.reason, decision.acl
    if as_json:
        response = {
            "user": principal,
            "operation": text_of(wanted),
            "resource": text_of(resource),
            "name": name,
            "from": host,
            "allowed": allowed,
            "reason": reason,
            "acl": None if acl is None else _as_json(acl),
        }
        show_json(response)
    else:
        say(f"{'yes' if allowed else 'no'}: {reason}{'' if acl is None else f': {acl}'}")
    if not allowed:
        raise typer.Exit(EXIT_FAILED)


async def _find(admin: Admin, choice: Choice, user: str | None) -> list[Acl]:
    found: dict[Acl, None] = {}
    for wanted in choice.filters(None if user is None else principal_of(user), AclPermission.ANY):
        found.update(dict.fromkeys(await admin.describe_acls(wanted)))
    return sorted(found, key=lambda acl: (acl.principal, acl.resource, acl.name, acl.operation, acl.host))


def _resources(
    topics: Iterable[str] | None,
    groups: Iterable[str] | None,
    transactional_ids: Iterable[str] | None,
    tokens: Iterable[str] | None,
    users: Iterable[str] | None,
    *,
    cluster: bool,
) -> list[tuple[AclResource, str]]:
    found = [(AclResource.TOPIC, name) for name in topics or ()]
    found += [(AclResource.GROUP, name) for name in groups or ()]
    found += [(AclResource.TRANSACTIONAL_ID, name) for name in transactional_ids or ()]
    found += [(AclResource.DELEGATION_TOKEN, name) for name in tokens or ()]
    found += [(AclResource.USER, principal_of(name)) for name in users or ()]
    return [*found, (AclResource.CLUSTER, CLUSTER_NAME)] if cluster else found


def _choice(
    resources: list[tuple[AclResource, str]],
    operations: list[str] | None,
    hosts: list[str] | None,
    *,
    prefix: bool,
    producer: bool = False,
    consumer: bool = False,
) -> Choice:
    pattern = AclPattern.PREFIXED if prefix else AclPattern.LITERAL
    named = [operation_of(text) for word in operations or () for text in word.split(",")]
    return Choice(resources, named, pattern, hosts or (), producer, consumer)


def _create(access: Access, acls: list[Acl], *, as_json: bool) -> None:
    created = with_admin(access, lambda admin: admin.create_acls(acls))
    if as_json:
        show_json([{**_as_json(acl), "error": error and error_json(error)} for acl, error in created.items()])
    else:
        for acl, error in created.items():
            if error is None:
                say(str(acl))
                if (why := without_effect(acl, "--prefix")) is not None:
                    say(f"barnabas: this has no effect: {why}", err=True)
    show_failures(created.values())


def _row(acl: Acl) -> list[str]:
    user, permission, operation, resource, name, prefix, host = _as_json(acl).values()
    return [user, permission, operation, resource, f"{name}..." if prefix else name, host]


def _as_json(acl: Acl) -> dict[str, Any]:
    """`prefix` is true if the ACL applies to every name that begins with this one."""
    return {
        "user": acl.principal,
        "permission": text_of(acl.permission),
        "operation": text_of(acl.operation),
        "resource": text_of(acl.resource),
        "name": acl.name,
        "prefix": acl.pattern == AclPattern.PREFIXED,
        "from": acl.host,
    }
