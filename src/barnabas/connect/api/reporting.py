"""Confluent's reporter: a sink tells what became of each record, and the worker writes that to two topics."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from functools import cached_property
from typing import Final, Literal, NamedTuple

from barnabas.connect.api.connectors import Sink
from barnabas.connect.api.errors import SettingError
from barnabas.connect.api.settings import S, Settings, setting, with_prefix
from barnabas.connect.data import SinkRecord


class ReportTopic(Settings):
    name: str = setting("The topic. If it is empty, nothing is written.", default="")
    partitions: int = setting("Its partitions, if the worker creates it.", default=1, minimum=1)
    replication_factor: int | None = setting("Its replicas.", default=None, minimum=-1)
    key_format: Literal["json", "string"] = setting("The form of keys.", default="json")
    value_format: Literal["json", "string"] = setting("The form of values.", default="json")


_DEFAULT_NAMES: Final = {"result": "${connector}-success", "error": "${connector}-error"}


class ReporterSettings(Settings):
    reporter_bootstrap_servers: str = setting("The brokers that get reports.", default="", group="Reports")
    reporter_result: dict[str, str] = setting("topic.name and more, for answers.", default={}, group="Reports")
    reporter_error: dict[str, str] = setting("The same for refusals.", default={}, group="Reports")
    reporter_producer: dict[str, str] = setting("For the client that writes.", default={}, group="Reports")
    reporter_admin: dict[str, str] = setting("For the one that creates.", default={}, group="Reports")

    def report_topics(self, connector: str) -> dict[str, ReportTopic]:
        """By the kind of outcome. Raises SettingError."""
        topics = {}
        for kind, default in _DEFAULT_NAMES.items():
            given = getattr(self, f"reporter_{kind}")
            if strays := [name for name in given if not name.startswith("topic.")]:
                raise SettingError(f"reporter.{kind}.{strays[0]}", "there is no such setting")
            name = given.get("topic.name", default if self.reporter_bootstrap_servers else "").strip()
            try:
                topic = ReportTopic.parse(
                    with_prefix(given, "topic.") | {"name": name.replace("${connector}", connector)}
                )
            except SettingError as error:
                raise SettingError(f"reporter.{kind}.topic.{error.name}", error.problem) from None
            if name:
                topics[kind] = topic
        return topics


class Outcome(NamedTuple):
    kind: Literal["result", "error"]
    record: SinkRecord
    text: str
    headers: Mapping[str, bytes]


class ReportingSink(Sink[S]):
    """Its settings extend `ReporterSettings`."""

    @cached_property
    def outcomes(self) -> deque[Outcome]:
        """The worker empties it after each call, before any offset is committed."""
        return deque()
