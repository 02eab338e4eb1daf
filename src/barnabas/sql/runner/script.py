"""Plans the statements of a test, and keeps what a cluster would keep: the catalog, the topics and the schemas."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import Any, Final

from barnabas.client.schemas.schema import Schema
from barnabas.sql.catalog import Catalog, Change
from barnabas.sql.dialect import DIALECT, Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import schemas
from barnabas.sql.formats.format import SCHEMA_TYPES
from barnabas.sql.formats.memory import MemoryRegistry
from barnabas.sql.language import statements as tree
from barnabas.sql.language.parser import parse
from barnabas.sql.language.scripts import Piece
from barnabas.sql.planning import PLANNED, PROPERTIES, Facts, NewRow, needs, plan
from barnabas.sql.planning.facts import Topic
from barnabas.sql.planning.upgrades import warnings_about
from barnabas.sql.runner.files import FileError, TopicDescription, as_json
from barnabas.sql.runner.records import at_once
from barnabas.sql.types.inexact import INEXACT, inexact_results

_SUBSTITUTION: Final = "ksql.variable.substitution.enable"


class Script:
    """`dialect` stands for a server's setting."""

    def __init__(self, topics: list[TopicDescription], dialect: str = PROPERTIES[DIALECT]) -> None:
        self._dialect: Final = dialect
        self.catalog = Catalog()
        self.registry: Final = MemoryRegistry()
        self.topics: Final = {topic.name: Topic(topic.partitions) for topic in topics}
        self.rows: Final[list[tuple[NewRow, tree.Statement]]] = []
        self.warnings: Final[list[str]] = []
        self._properties: Final[dict[str, object]] = {}
        self._variables: Final[dict[str, str]] = {}
        self._changes = 0
        for topic in topics:
            self._add_schema(f"{topic.name}-key", topic.key_format, topic.key_schema, topic.key_schema_id)
            self._add_schema(f"{topic.name}-value", topic.value_format, topic.value_schema, topic.value_schema_id)

    def _add_schema(self, subject: str, format: str | None, schema: Any, id: int | None) -> None:
        if schema is None:
            return
        type = SCHEMA_TYPES.get((format or "").upper())
        if type is None:
            raise FileError(f"the schema of {subject} needs one of these formats beside it: {', '.join(SCHEMA_TYPES)}")
        is_text = isinstance(schema, str) and not schema.isidentifier()  # Avro's "int" is JSON already
        try:
            self.registry.add(subject, Schema(schema if is_text else as_json(schema).decode(), type), id)
        except ValueError as error:
            raise FileError(f"the schema of {subject} is refused: {error}") from None

    @property
    def dialect(self) -> Dialect:
        return Facts(properties={DIALECT: self._dialect, **self._properties}).dialect

    def as_set(self) -> AbstractContextManager[None]:
        """A test has no server's file, so SET stands in for it."""
        return inexact_results(str(self._properties.get(INEXACT)).lower())

    def execute(self, piece: Piece) -> None:
        """Raises SqlError if the statement is refused."""
        substitutes = str(self._properties.get(_SUBSTITUTION)).lower() != "false"
        statement = parse(piece, self._variables if substitutes else None)
        try:
            with self.as_set():
                self._execute(statement, piece.text)
        except SqlError as error:
            error.position = error.position or statement.position
            raise

    def _execute(self, statement: tree.Statement, text: str) -> None:
        match statement:
            case tree.SetProperty(name, value):
                if name not in (*PROPERTIES, _SUBSTITUTION, INEXACT) and value != "earliest":
                    self.warnings.append(f"The property {name} has no effect in a test.")
                self._properties[name] = value
            case tree.UnsetProperty(name):
                self._properties.pop(name, None)
            case tree.Define(name, value):
                self._variables[name.upper()] = value
            case tree.Undefine(name):
                self._variables.pop(name.upper(), None)
            case tree.Query():
                raise SqlError(
                    "A test sees only what is written to topics. Put CREATE STREAM or TABLE ... AS before SELECT."
                )
            case _ if isinstance(statement, PLANNED):
                outcome = plan(statement, self.catalog, self._facts(statement, text))
                if isinstance(outcome, Change):
                    self._apply(outcome)
                elif isinstance(outcome, NewRow):
                    self.rows.append((outcome, statement))
            case _:
                raise SqlError("This statement needs a server or a shell, so a test cannot run it.")

    def _facts(self, statement: tree.Statement, text: str) -> Facts:
        found = {
            wanted: schema
            for wanted in needs(statement, self.catalog, self._properties).schemas
            if (
                schema := at_once(
                    schemas.fetch_schema(self.registry, wanted.format, wanted.topic, is_key=wanted.is_key)
                )
            )
        }
        return Facts(
            topics=self.topics,
            schemas=found,
            properties={DIALECT: self._dialect, **self._properties},
            defaulted=frozenset({DIALECT} - self._properties.keys()),
            number=self._changes,
            sql=text,
            assumes_topics=True,
        )

    def _apply(self, change: Change) -> None:
        self.warnings.extend(warnings_about(change, self.catalog))
        self.catalog = self.catalog.apply(change)
        self._changes += 1
        if change.is_warning:
            self.warnings.append(change.message)
        if change.create_topic:
            self.topics[change.create_topic.name] = Topic(change.create_topic.partitions, change.create_topic.replicas)
        if change.delete_topic:
            self.topics.pop(change.delete_topic, None)
        if source := change.source:
            for format, columns, is_key in (
                (source.key_format, source.key_columns, True),
                (source.value_format, source.value_columns, False),
            ):
                at_once(
                    schemas.register(
                        self.registry, format, columns, source.topic, is_key=is_key, is_sink=source.is_derived
                    )
                )
