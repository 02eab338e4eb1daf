"""The source of sample data, and its settings."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from random import Random, uniform
from typing import Final

from barnabas.connect.api import Offsets, SettingError, Settings, Source, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.connectors.datagen.generator import MAX_COST, Generator
from barnabas.connect.connectors.datagen.quickstarts import QUICKSTARTS
from barnabas.connect.data import Header, Schema, SourceRecord

_TASK, _GENERATION, _ITERATION, _SEED = "task.id", "task.generation", "current.iteration", "random.seed"
_LONG: Final = Schema("int64")
_NO_KEY: Final = Schema("string", optional=True)
_BATCH: Final = 500
_LARGEST_FILE: Final = 4 * 1024 * 1024
_NAMES: Final = ", ".join(QUICKSTARTS)


class DatagenSettings(Settings):
    kafka_topic: str = setting("The topic to write to.")
    quickstart: str = setting(f"A sample schema: {_NAMES}.", default="", importance="high")
    max_interval: int = setting("The most milliseconds between two records of a task.", default=500, minimum=0)
    iterations: int = setting("How many records each task writes. Below 1, it never ends.", default=-1)
    schema_string: str = setting("An Avro schema of your own.", default="")
    schema_filename: Path | None = setting("A file with an Avro schema of your own.", default=None)
    schema_keyfield: str = setting("The field that becomes the key.", default="")
    random_seed: int | None = setting("The same seed gives the same records.", default=None, importance="low")

    def check(self) -> None:
        if sum(map(bool, (self.quickstart, self.schema_string, self.schema_filename))) != 1:
            raise SettingError("quickstart", "set just one of quickstart, schema.string and schema.filename")
        if self.quickstart and self.quickstart.lower() not in QUICKSTARTS:
            raise SettingError(
                "quickstart", f"{self.quickstart} is not supported; take one of {_NAMES}, or set schema.filename"
            )


class Datagen(Source[DatagenSettings]):
    """Its offset is Confluent's, and also has the count of each iteration that differs from the count of records."""

    exactly_once = True
    topic_setting = "kafka_topic"

    def validate(self) -> None:
        self._load(Path.resolve)  # the worker has just checked the path

    def split(self, max_tasks: int) -> list[None]:
        return [None] * max_tasks

    def start(self, offsets: Offsets) -> None:
        self._generator, self._key = self._load(self.context.allowed_path)
        self._partition = {_TASK: self.context.task}
        stored, seed = offsets.get(self._partition) or {}, self.settings.random_seed
        self._random = Random(None if seed is None else f"{seed} {self.context.task}")
        self._seed: int = stored.get(_SEED, self._next_seed())
        self._count: int = stored.get(_ITERATION, 0)
        self._generation: int = stored.get(_GENERATION, 0)
        for path in self._generator.counts:
            self._generator.counts[path] = stored.get(f"count.{path}", self._count)
        self._due = time.monotonic()

    def poll(self) -> list[SourceRecord]:
        now, most = time.monotonic(), min(_BATCH, MAX_COST // self._generator.cost)
        if self.settings.iterations > 0:
            most = min(most, self.settings.iterations - self._count)
        self._due = max(self._due, now - 1)  # a pause ends without a flood
        records: list[SourceRecord] = []
        while len(records) < most and self._due <= now:
            records.append(self._record())
            self._due += uniform(0, self.settings.max_interval / 1000)
        return records

    def check_offsets(self, offsets: Offsets) -> None:
        for partition, offset in offsets:
            if offset is None:
                continue
            numbers = (partition.get(_TASK), offset.get(_ITERATION), *offset.values())
            if len(partition) != 1 or any(type(each) is not int for each in numbers):
                raise ValueError(
                    f"a partition needs {_TASK}, an offset needs {_ITERATION}, and all values are whole numbers"
                )

    def _record(self) -> SourceRecord:
        self._random.seed(self._seed)
        schema, value = self._generator.draw(self._random)
        key_schema, key = (schema.fields[self._key], value[self._key]) if self._key else (_NO_KEY, None)
        origin = {_GENERATION: self._generation, **self._partition, _ITERATION: self._count}
        headers = tuple(Header(name, number, _LONG) for name, number in origin.items())
        self._count, self._seed = self._count + 1, self._next_seed()
        offset = {_GENERATION: self._generation + 1, _ITERATION: self._count, _SEED: self._seed}
        offset |= {f"count.{path}": count for path, count in self._generator.counts.items() if count != self._count}
        return SourceRecord(
            self.settings.kafka_topic,
            value,
            key,
            schema,
            key_schema,
            headers,
            source_partition=self._partition,
            source_offset=offset,
        )

    def _next_seed(self) -> int:
        return self._random.getrandbits(63)

    def _load(self, allowed: Callable[[Path], Path]) -> tuple[Generator, str]:
        """The generator, and the name of the key's field."""
        text, file, key = self.settings.schema_string, self.settings.schema_filename, self.settings.schema_keyfield
        if sample := QUICKSTARTS.get(self.settings.quickstart.lower()):
            text, key = json.dumps(sample.schema), key or sample.key
        with as_setting_error("schema.filename" if file else "schema.string", ValueError, OSError):
            generator = Generator(_text_of(allowed(file)) if file else text)
            schema, _ = generator.draw(Random(0))
        if key and key not in schema.fields:
            raise SettingError("schema.keyfield", f"{key} is not one of the fields {', '.join(schema.fields)}")
        return generator, key


def _text_of(file: Path) -> str:
    if file.stat().st_size > _LARGEST_FILE or not file.is_file():
        raise ValueError(f"{file} is not a regular file of at most {_LARGEST_FILE:,} bytes")
    try:
        return file.read_text("utf-8-sig")
    except UnicodeDecodeError:
        raise ValueError(f"{file} is not UTF-8 text; save it as UTF-8") from None
