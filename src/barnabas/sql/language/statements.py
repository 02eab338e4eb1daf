"""The syntax tree of statements.

Durations are milliseconds. The names in a WITH clause are in upper case, but a connector's stay as written.
Names of topics and subjects keep their case. The parser checks only syntax: a tree may still mean nothing.
"""

from __future__ import annotations

import typing

import msgspec

from barnabas.sql.language.expressions import Expression, Node, TypeName

Kind = typing.Literal["STREAM", "TABLE"]
Properties = dict[str, str | int | float | bool | None]


class SelectColumn(Node, frozen=True):
    expression: Expression
    alias: str | None = None


class AllColumns(Node, frozen=True):
    """`*` or `source.*`."""

    source: str | None = None


class AllFields(Node, frozen=True):
    """`base->*`."""

    base: Expression


SelectItem = SelectColumn | AllColumns | AllFields


class Relation(Node, frozen=True):
    """A stream or table after FROM or JOIN. `written` is its name before folding: perhaps an undeclared topic.

    A subquery has a `query` and an empty name. So has a name from WITH, which becomes its alias.
    """

    name: str
    alias: str | None = None
    written: str = ""
    query: Query | None = None


class Within(Node, frozen=True):
    before_ms: int
    after_ms: int
    grace_ms: int | None = None


class Join(Node, frozen=True):
    kind: typing.Literal["INNER", "LEFT", "RIGHT", "OUTER"]
    right: Relation
    on: Expression
    within: Within | None = None


class Window(Node, frozen=True):
    """`size_ms` is the gap of a session window. Only a hopping window has `advance_ms`."""

    kind: typing.Literal["TUMBLING", "HOPPING", "SESSION"]
    size_ms: int
    advance_ms: int | None = None
    retention_ms: int | None = None
    grace_ms: int | None = None


class Query(Node, frozen=True):
    """A SELECT. As a statement of its own it is a pull query if `emit` is None, and a push query otherwise."""

    select: tuple[SelectItem, ...]
    source: Relation
    joins: tuple[Join, ...] = ()
    window: Window | None = None
    where: Expression | None = None
    group_by: tuple[Expression, ...] = ()
    partition_by: tuple[Expression, ...] = ()
    having: Expression | None = None
    emit: typing.Literal["CHANGES", "FINAL"] | None = None
    limit: int | None = None
    is_distinct: bool = False

    @property
    def relations(self) -> list[Relation]:
        """Those after its own FROM and JOIN."""
        return [self.source, *(join.right for join in self.joins)]

    @property
    def sources(self) -> list[Relation]:
        """The streams and tables that it reads from left to right, also in its subqueries."""
        return [source for it in self.relations for source in (it.query.sources if it.query else [it])]


class ColumnDefinition(Node, frozen=True):
    """`header` is the key in `HEADER('key')`."""

    name: str
    type: TypeName
    role: typing.Literal["VALUE", "KEY", "PRIMARY KEY", "HEADERS", "HEADER"] = "VALUE"
    header: str | None = None


class CreateSource(Node, frozen=True):
    """CREATE STREAM or CREATE TABLE over a topic. `read_only` is the word SOURCE."""

    kind: Kind
    name: str
    columns: tuple[ColumnDefinition, ...] = ()
    properties: Properties = msgspec.field(default_factory=Properties)
    or_replace: bool = False
    if_not_exists: bool = False
    read_only: bool = False


class CreateAsSelect(Node, frozen=True):
    kind: Kind
    name: str
    query: Query
    properties: Properties = msgspec.field(default_factory=Properties)
    or_replace: bool = False
    if_not_exists: bool = False


class InsertInto(Node, frozen=True):
    target: str
    query: Query
    properties: Properties = msgspec.field(default_factory=Properties)


class InsertValues(Node, frozen=True):
    """`columns` is empty when the statement names none."""

    target: str
    columns: tuple[str, ...]
    values: tuple[Expression, ...]


class AlterSource(Node, frozen=True):
    """`ALTER STREAM name ADD COLUMN a INT, ADD COLUMN ...`."""

    kind: Kind
    name: str
    added: tuple[ColumnDefinition, ...]


class DropSource(Node, frozen=True):
    kind: Kind
    name: str
    if_exists: bool = False
    delete_topic: bool = False


class CreateType(Node, frozen=True):
    name: str
    type: TypeName
    if_not_exists: bool = False


class DropType(Node, frozen=True):
    name: str
    if_exists: bool = False


class Terminate(Node, frozen=True):
    """`query_id` is None for ALL, here and in Pause and Resume."""

    query_id: str | None


class Pause(Node, frozen=True):
    query_id: str | None


class Resume(Node, frozen=True):
    query_id: str | None


class AlterQuery(Node, frozen=True):
    query_id: str
    owner: str


class MendQuery(Node, frozen=True):
    """`ALTER QUERY ... WITH (...)`, which says what becomes of records that the query cannot process."""

    query_id: str
    properties: Properties


class Show(Node, frozen=True):
    """SHOW or LIST. `all` belongs to TOPICS, and `connector_type` to CONNECTORS."""

    what: typing.Literal[
        "STREAMS",
        "TABLES",
        "TOPICS",
        "QUERIES",
        "FUNCTIONS",
        "TYPES",
        "PROPERTIES",
        "VARIABLES",
        "CONNECTORS",
        "CONNECTOR PLUGINS",
    ]
    extended: bool = False
    all: bool = False
    connector_type: typing.Literal["SOURCE", "SINK"] | None = None


class Describe(Node, frozen=True):
    name: str
    extended: bool = False


class DescribeAll(Node, frozen=True):
    """DESCRIBE STREAMS or DESCRIBE TABLES."""

    kind: Kind
    extended: bool = False


class DescribeFunction(Node, frozen=True):
    name: str


class DescribeConnector(Node, frozen=True):
    name: str


class Explain(Node, frozen=True):
    """Has either a statement or the id of a running query."""

    statement: Statement | None = None
    query_id: str | None = None


class Print(Node, frozen=True):
    topic: str
    from_beginning: bool = False
    interval: int | None = None
    limit: int | None = None


class CreateConnector(Node, frozen=True):
    type: typing.Literal["SOURCE", "SINK"]
    name: str
    properties: Properties
    if_not_exists: bool = False


class DropConnector(Node, frozen=True):
    name: str
    if_exists: bool = False


class SetProperty(Node, frozen=True):
    name: str
    value: str


class UnsetProperty(Node, frozen=True):
    name: str


class AlterSystem(Node, frozen=True):
    name: str
    value: str


class Define(Node, frozen=True):
    name: str
    value: str


class Undefine(Node, frozen=True):
    name: str


class AssertTopic(Node, frozen=True):
    topic: str
    exists: bool = True
    properties: Properties = msgspec.field(default_factory=Properties)
    timeout_ms: int | None = None


class AssertSchema(Node, frozen=True):
    subject: str | None = None
    id: int | None = None
    exists: bool = True
    timeout_ms: int | None = None


class RunScript(Node, frozen=True):
    """Only a shell runs this and Spool: they name files on the user's machine."""

    path: str


class Spool(Node, frozen=True):
    """`path` is None for SPOOL OFF."""

    path: str | None


Statement = (
    Query
    | CreateSource
    | CreateAsSelect
    | InsertInto
    | InsertValues
    | AlterSource
    | DropSource
    | CreateType
    | DropType
    | Terminate
    | Pause
    | Resume
    | AlterQuery
    | MendQuery
    | Show
    | Describe
    | DescribeAll
    | DescribeFunction
    | DescribeConnector
    | Explain
    | Print
    | CreateConnector
    | DropConnector
    | SetProperty
    | UnsetProperty
    | AlterSystem
    | Define
    | Undefine
    | AssertTopic
    | AssertSchema
    | RunScript
    | Spool
)
