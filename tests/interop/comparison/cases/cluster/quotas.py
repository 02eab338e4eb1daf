"""AlterClientQuotas and DescribeClientQuotas. Quotas here are so high that no other case notices them.

Apache Kafka describes entities and their names in the order of a hash table.
"""

from __future__ import annotations

from barnabas.protocol.messages.alter_client_quotas import AlterClientQuotasRequest as Alter
from barnabas.protocol.messages.describe_client_quotas import DescribeClientQuotasRequest as Describe
from tests.interop.comparison.case import case
from tests.interop.comparison.talk import Talk

HIGH = float(2**40)
EXACT, DEFAULT, ANY, UNKNOWN = 0, 1, 2, 9
Names = tuple[tuple[str, str | None], ...]


def entry(names: Names, *changes: tuple[str, float | None]) -> Alter.EntryData:
    return Alter.EntryData(
        entity=[Alter.EntityData(entity_type=kind, entity_name=name) for kind, name in names],
        ops=[Alter.OpData(key=key, value=value or 0.0, remove=value is None) for key, value in changes],
    )


def describe(*parts: tuple[str, int, str | None], strict: bool = False) -> Describe:
    components = [Describe.ComponentData(entity_type=kind, match_type=match, match=name) for kind, match, name in parts]
    return Describe(components=components, strict=strict)


def show(talk: Talk, label: str, request: Describe, version: int) -> None:
    """The entities by name, in a fixed order."""
    answer = talk.quietly(request, version)
    found = sorted(
        (
            sorted(
                (part.entity_type, (part.entity_name or "<default>").replace(talk.name(), "T")) for part in each.entity
            ),
            sorted((limit.key, limit.value) for limit in each.values),
        )
        for each in answer.entries or ()
    )
    talk.note(label, [answer.error_code, found])


@case(0, 1)
def quotas_come_and_go(talk: Talk, version: int) -> None:
    user, client = talk.name("u"), talk.name("c")
    whole: Names = (("user", user), ("client-id", client))
    rates = ("producer_byte_rate", HIGH), ("request_percentage", 1e6 + 0.5)
    talk.ask(Alter(entries=[entry((("user", user),), *rates)], validate_only=True), version)
    talk.ask(Alter(entries=[entry((("user", user),), *rates)]), version)
    talk.ask(Alter(entries=[entry((("client-id", client),), ("consumer_byte_rate", HIGH))]), version)
    talk.quietly(Alter(entries=[entry(whole, ("controller_mutation_rate", HIGH))]), version)
    of_user = describe(("user", EXACT, user))
    talk.wait_until(lambda: len(talk.quietly(of_user, version).entries or ()) == 2)
    show(talk, "of the user", of_user, version)
    show(talk, "of the user alone", describe(("user", EXACT, user), strict=True), version)
    show(talk, "of both", describe(("user", EXACT, user), ("client-id", ANY, None)), version)
    show(talk, "of another client", describe(("user", EXACT, user), ("client-id", DEFAULT, None)), version)
    talk.ask(Alter(entries=[entry((("user", user),), ("producer_byte_rate", None), ("x", None))]), version)
    talk.quietly(Alter(entries=[entry(whole, ("controller_mutation_rate", None))]), version)
    talk.wait_until(lambda: len(talk.quietly(of_user, version).entries or ()) == 1)
    show(talk, "what is left", of_user, version)
    talk.ask(Alter(entries=[entry((("user", user),), ("request_percentage", None))]), version)
    talk.wait_until(lambda: not talk.quietly(of_user, version).entries)
    talk.ask(of_user, version)


@case(0, 1)
def changes_that_are_refused(talk: Talk, version: int) -> None:
    user: Names = (("user", talk.name()),)
    high = ("producer_byte_rate", HIGH)
    for names, change in (
        ((), high),
        ((("user", ""),), high),
        ((("client-id", ""),), high),
        ((("group", "x"),), high),
        ((("ip", "not an address"),), ("connection_creation_rate", 1e6)),
        ((("ip", "10.9.8.7"),), high),
        ((("ip", "10.9.8.7"),), ("connection_creation_rate", HIGH)),
        ((("ip", "10.9.8.7"),), ("connection_creation_rate", 1e6 + 0.5)),
        (user, ("connection_creation_rate", 1e6)),
        (user, ("x", 1.0)),
        (user, ("producer_byte_rate", 0.0)),
        (user, ("producer_byte_rate", -1.0)),
        (user, ("producer_byte_rate", HIGH + 0.5)),
        (user, ("producer_byte_rate", 1e30)),
        (user, ("request_percentage", 0.0)),
    ):
        talk.ask(Alter(entries=[entry(names, change)]), version)
    both = entry((("ip", "127.0.0.1"), *user), ("connection_creation_rate", 1e6))
    talk.note("address and user", talk.quietly(Alter(entries=[both]), version).entries[0].error_code)


@case(0, 1)
def one_entity_twice(talk: Talk, version: int) -> None:
    user: Names = (("user", talk.name()),)
    one, two = ("producer_byte_rate", HIGH), ("producer_byte_rate", HIGH * 2)
    talk.ask(Alter(entries=[entry(user, one, two)]), version)
    talk.ask(Alter(entries=[entry(user, one), entry(user, two)]), version)
    found = describe(("user", EXACT, user[0][1]))
    talk.wait_until(lambda: bool(talk.quietly(found, version).entries))
    show(talk, "the first counts", found, version)
    talk.quietly(Alter(entries=[entry(user, ("producer_byte_rate", None))]), version)
    talk.ask(Alter(), version)


@case(0, 1)
def filters_that_are_refused(talk: Talk, version: int) -> None:
    name = talk.name()
    for parts in (
        (("", EXACT, name),),
        (("group", EXACT, name),),
        (("user", UNKNOWN, name),),
        (("user", EXACT, None),),
        (("user", DEFAULT, name),),
        (("user", ANY, name),),
        (("user", EXACT, name), ("user", ANY, None)),
        (("user", EXACT, name), ("ip", ANY, None)),
    ):
        talk.ask(describe(*parts), version)
