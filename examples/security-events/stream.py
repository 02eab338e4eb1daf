"""The streams application. It makes `events` of the raw topics, and `alerts` of what the SQL rules find."""

import argparse
import logging
from dataclasses import replace
from typing import TypeVar

import logins
import parsers
from model import Alert, Asset, Event, Login

from barnabas.client.schemas import SchemaRegistry
from barnabas.streams import App, DeadLetterTopic, Processor, Record, WindowStore
from barnabas.streams.serdes import avro

V = TypeVar("V")
DAYS_KEPT = 401  # longer than the grace period in rules.sql


class FirstOnly(Processor[str, V, str, V]):
    """Passes a record on unless its key has had another one within `seconds`, before or after it."""

    def __init__(self, store: str, seconds: int, days_kept: int) -> None:
        self.span_ms = seconds * 1000
        self.seen = WindowStore(store, retention=days_kept * 86_400, key=str, value=bool)

    def process(self, record: Record[str, V]) -> None:
        if not any(self.seen.fetch(record.key, record.timestamp - self.span_ms, record.timestamp + self.span_ms)):
            self.forward(record.key, record.value)
        self.seen.put(record.key, record.timestamp, True)


class CountOnce(Processor[str, Login, str, Event]):
    """A server that takes only keys logs just the end of a failed login. After a wrong password, the end is no news."""

    failed = WindowStore("connections", retention=DAYS_KEPT * 86_400, key=str, value=bool)

    def process(self, record: Record[str, Login]) -> None:
        login, event = record.value, record.value.event
        if event.outcome == "failure":
            time = round(event.time.timestamp() * 1000)
            if login.gave_up and any(self.failed.fetch(login.connection, time - 600_000, time)):
                event = replace(event, outcome="other")
            else:
                self.failed.put(login.connection, time, True)
        self.forward(record.key, event)


def normalise(app: App, registry: SchemaRegistry, *, key: str, port_names: bool) -> None:
    sshd = app.stream("raw.sshd", key=str, value=str).flat_map(parsers.sshd).process(CountOnce, keeps_keys=True)
    firewall = app.stream("raw.firewall", key=str, value=str).map(
        lambda line: parsers.firewall(line, port_names=port_names)
    )
    # A webhook's sender repeats a call that got no answer. The key is the id of the delivery.
    audit = (
        app.stream("raw.audit", key=str, value=str)
        .map(parsers.audit)
        .process(lambda: FirstOnly[Event]("deliveries", 3600, days_kept=1), keeps_keys=True)
    )
    assets = app.global_table("assets", key=str, value=avro(registry, Asset))
    (
        sshd.merge(firewall, audit)
        .left_join(assets, with_team, on=lambda event: event.host)
        .rekey(lambda event: (event.account if key == "account" else event.address) or event.host)
        .to("events", value=avro(registry, Event, use_latest_version=True))
    )


def with_team(event: Event, asset: Asset | None) -> Event:
    return event if asset is None else replace(event, team=asset.team)


def raise_alerts(app: App, registry: SchemaRegistry) -> None:
    """A rule reports an attack in two windows, and again with each further event. People want to hear of it once."""
    guesses, scans = (
        app.stream(topic, key=bytes, value=avro(registry, Alert)) for topic in ("findings.logins", "findings.scans")
    )
    (
        guesses.merge(scans)
        .filter(lambda finding: finding is not None)  # a tombstone says that a window no longer meets the rule
        .rekey(lambda finding: f"{finding.rule} {finding.address}")
        .process(lambda: FirstOnly[Alert]("attacks", 600, days_kept=DAYS_KEPT), keeps_keys=True)
        .to("alerts", value=avro(registry, Alert, use_latest_version=True))
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--key", choices=["account", "address"], default="account", help="the key of `events`")
    parser.add_argument("--port-names", action="store_true", help="understand dport=https")
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO)

    broken = DeadLetterTopic("dlq.events")
    app = App(
        "security",
        logins.bootstrap(),
        on_undecodable=broken,
        on_error=broken,
        state_dir="state",
        commit_interval=0.5,  # the default of 0.1 gives earlier alerts, for more CPU
        topic_configs={"message.timestamp.after.max.ms": "172800000"},  # as in platform.yaml
        **logins.security("streams"),
    )
    registry = logins.registry("streams")
    normalise(app, registry, key=options.key, port_names=options.port_names)
    raise_alerts(app, registry)
    app.run()


if __name__ == "__main__":
    main()
