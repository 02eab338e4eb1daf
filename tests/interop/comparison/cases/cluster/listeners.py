"""Changes of a running broker's listeners: what is accepted, and what is refused. Nothing is changed."""

from __future__ import annotations

from tests.interop.comparison.case import case
from tests.interop.comparison.requests.configuring import BROKER, DELETE, SET, Change, alter
from tests.interop.comparison.talk import Talk

MAP = "listener.security.protocol.map"
PROTOCOLS: Change = (MAP, SET, "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT")


def ask(talk: Talk, version: int, *changes: Change, broker: str = "1") -> None:
    talk.ask(alter(BROKER, broker, *changes, validate_only=True), version)


@case(1)
def listeners_that_come_and_go(talk: Talk, version: int) -> None:
    host, _, port = talk.side.addresses[0].rpartition(":")
    own, extra = f"PLAINTEXT://{host}:{port}", f"EXTRA://{host}:{int(port) + 7}"
    for value in (own, extra, "", "nonsense", f"{own},{extra}", f"{own},EXTRA://{host}:{port}"):
        ask(talk, version, ("listeners", SET, value))
        ask(talk, version, ("listeners", SET, value), PROTOCOLS)
        ask(talk, version, ("listeners", SET, value), broker="")
    ask(talk, version, ("listeners", DELETE, None))
    ask(talk, version, PROTOCOLS)
    ask(talk, version, PROTOCOLS, broker="")
    ask(talk, version, (MAP, SET, "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL"))
    ask(talk, version, ("inter.broker.listener.name", SET, "EXTRA"))


@case(1)
def settings_of_one_listener(talk: Talk, version: int) -> None:
    for broker in ("1", ""):
        for name in ("max.connections", "max.connection.creation.rate", "num.network.threads"):
            for value in ("5", "x"):
                ask(talk, version, (f"listener.name.plaintext.{name}", SET, value), broker=broker)
        ask(talk, version, ("ssl.keystore.location", SET, "/no/such/file"), broker=broker)
    ask(talk, version, ("listener.name.plaintext.ssl.keystore.location", SET, "/no/such/file"), broker="")


@case(1, difference="Settings that brokers can change while they run")
def settings_without_effect(talk: Talk, version: int) -> None:
    for name, value in (
        ("listener.name.plaintext.ssl.keystore.location", "/no/such/file"),
        ("listener.name.plaintext.no.such.setting", "1"),
        ("listener.name.nobody.max.connections", "1"),
        ("ssl.client.auth", "required"),
    ):
        ask(talk, version, (name, SET, value))


@case(1, difference="Settings that brokers can change while they run")
def addresses_for_clients(talk: Talk, version: int) -> None:
    ask(talk, version, ("advertised.listeners", SET, f"PLAINTEXT://{talk.side.addresses[0]}"))
