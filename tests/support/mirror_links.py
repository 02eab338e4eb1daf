"""Two clusters and the command `barnabas mirror`, for tests of links."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from contextlib import AbstractContextManager
from typing import Any

from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.testing.running import Kafka
from tests.support.cli.command_harness import Result, run_here
from tests.support.waiting import eventually

FAST = "--sync-interval 200ms"
PATIENT = "--wait 5m --quiet 100ms"


class Site:
    """One cluster, as an operator and its applications use it. `options` are added to every command."""

    def __init__(self, running: Kafka, options: Iterable[str] = (), **security: Any) -> None:
        self.running = running
        self.bootstrap = running.bootstrap
        self.options = ["--bootstrap", running.bootstrap, "--timeout", "120", *options]
        self.security = security

    def run(self, line: str) -> Any:
        done = run_here(*shlex.split(line), *self.options)
        return Result(done.returncode, done.stdout.encode(), done.stderr)

    def must(self, line: str) -> Any:
        done = self.run(line)
        assert done.code == 0, f"{line}: {done.out}{done.err}"
        return done

    def refusal(self, line: str) -> str:
        done = self.run(line)
        assert done.code != 0, f"{line}: {done.out}{done.err}"
        return " ".join(done.err.split())

    def status(self, link: str) -> Any:
        return self.run(f"mirror status {link} --json").json

    def topic(self, link: str, name: str) -> Any:
        return next((each for each in self.status(link)["topics"] if each["name"] == name), None)

    def wait_for_copy(self, link: str, name: str, *ends: int) -> None:
        def copied() -> list[int]:
            return [each["copied_offset"] for each in (self.topic(link, name) or {"partitions": []})["partitions"]]

        eventually(lambda: copied() == list(ends), f"the copy of {name} ends at {ends}")

    def admin(self) -> AbstractContextManager[Admin]:
        return Admin(self.bootstrap, timeout=120, **self.security)

    def write(self, topic: str, *values: bytes, partition: int = 0) -> None:
        with Producer(self.bootstrap, **self.security) as producer:
            for value in values:
                producer.send(topic, value, key=value, partition=partition)

    def commit(self, group: str, topic: str, offset: int) -> None:
        with Consumer(self.bootstrap, group=group, enable_auto_commit=False, **self.security) as consumer:
            consumer.commit({(topic, 0): offset})

    def committed(self, group: str, topic: str) -> int | None:
        with self.admin() as admin:
            found = admin.group_offsets(group).get((topic, 0))
        return None if found is None else found.offset

    def read(self, topic: str) -> list[tuple[int, int, bytes]]:
        return sorted((each.partition, each.offset, each.value) for each in self.running.records(topic, committed=True))
