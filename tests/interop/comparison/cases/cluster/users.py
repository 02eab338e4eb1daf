"""AlterUserScramCredentials and DescribeUserScramCredentials, and SASL where the listener has none.

Requests name one user each time, unless all are refused alike: Apache Kafka answers in the order of a hash table.
"""

from __future__ import annotations

from barnabas.protocol.messages.alter_user_scram_credentials import AlterUserScramCredentialsRequest as Alter
from barnabas.protocol.messages.describe_user_scram_credentials import DescribeUserScramCredentialsRequest as Describe
from barnabas.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from barnabas.protocol.messages.sasl_handshake import SaslHandshakeRequest
from tests.interop.comparison.case import case
from tests.interop.comparison.talk import Talk

SHA_256, SHA_512, UNKNOWN = 1, 2, 9


def upsert(user: str, mechanism: int = SHA_256, iterations: int = 4096) -> Alter.ScramCredentialUpsertion:
    return Alter.ScramCredentialUpsertion(
        name=user, mechanism=mechanism, iterations=iterations, salt=b"salt", salted_password=b"salted password"
    )


def remove(user: str, mechanism: int = SHA_256) -> Alter.ScramCredentialDeletion:
    return Alter.ScramCredentialDeletion(name=user, mechanism=mechanism)


def describe(*users: str) -> Describe:
    return Describe(users=[Describe.UserName(name=user) for user in users])


def wait_for(talk: Talk, user: str, count: int) -> None:
    """The broker that is asked has heard of so many passwords."""
    talk.wait_until(lambda: len(talk.quietly(describe(user), 0).results[0].credential_infos) == count)


@case(0)
def passwords_come_and_go(talk: Talk, version: int) -> None:
    user = talk.name()
    for mechanism, iterations in ((SHA_256, 4096), (SHA_512, 16384)):
        talk.ask(Alter(upsertions=[upsert(user, mechanism, iterations)]), version)
    wait_for(talk, user, 2)
    infos = talk.quietly(describe(user), version).results[0].credential_infos
    talk.note("in any order", sorted((info.mechanism, info.iterations) for info in infos))
    talk.ask(Alter(upsertions=[upsert(user, SHA_256, 5000)]), version)
    talk.ask(Alter(deletions=[remove(user, SHA_512)]), version)
    wait_for(talk, user, 1)
    talk.ask(describe(user), version)
    talk.ask(Alter(deletions=[remove(user)]), version)
    wait_for(talk, user, 0)
    talk.ask(describe(user), version)


@case(0)
def changes_that_are_refused(talk: Talk, version: int) -> None:
    user = talk.name()
    for change in (
        upsert(""),
        upsert(user, UNKNOWN),
        upsert(user, 0),
        upsert(user, iterations=4095),
        upsert(user, iterations=16385),
        upsert("", UNKNOWN, 1),
    ):
        talk.ask(Alter(upsertions=[change]), version)
    for deletion in (remove(""), remove(user, UNKNOWN), remove(user)):
        talk.ask(Alter(deletions=[deletion]), version)


@case(0)
def one_user_twice(talk: Talk, version: int) -> None:
    user = talk.name()
    talk.ask(Alter(upsertions=[upsert(user), upsert(user, SHA_512)]), version)
    talk.ask(Alter(upsertions=[upsert(user), upsert(user, SHA_512), upsert(user)]), version)
    talk.ask(Alter(upsertions=[upsert(user, UNKNOWN), upsert(user)]), version)
    talk.ask(Alter(deletions=[remove(user), remove(user)]), version)
    talk.ask(Alter(upsertions=[upsert(user)]), version)
    talk.ask(Alter(deletions=[remove(user)], upsertions=[upsert(user)]), version)
    talk.ask(Alter(deletions=[remove(user), remove(user, SHA_512)]), version)
    talk.ask(Alter(deletions=[remove(user)]), version)
    talk.ask(Alter(), version)


@case(0)
def descriptions_that_are_refused(talk: Talk, version: int) -> None:
    user = talk.name()
    talk.ask(describe(user), version)
    talk.ask(describe(""), version)
    talk.ask(describe(user, user), version)


@case(0, 1)
def sasl_where_there_is_none(talk: Talk, version: int) -> None:
    talk.ask(SaslHandshakeRequest(mechanism="PLAIN"), version)
    talk.ask(SaslAuthenticateRequest(auth_bytes=b"\0a\0b"), version)
