"""DuckDB with topics as its tables, in this process."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, Final

import duckdb
import pyarrow as pa

from barnabas.client.errors import ClientError
from barnabas.frames.csv_files import loaded, mentions
from barnabas.frames.errors import QueryError
from barnabas.frames.names import Wording, alike_in, has_word, quoted
from barnabas.frames.scanning import Scan
from barnabas.frames.text_columns import View, check

_SETTINGS: Final[Mapping[str, Any]] = {"autoinstall_known_extensions": False, "python_enable_replacements": False}
_MISSING: Final = re.compile(r"Table with name (.+?) does not exist!")
_NO_COLUMN: Final = re.compile(r"Referenced column|does not have a column|Could not find key")
_UNQUOTED: Final = re.compile(r"\b(?:from|join|describe|summarize)\s+(\w+[.-][\w.-]+)", re.IGNORECASE)
_QUOTED: Final = re.compile(r'"([\w.-]*\.[\w.-]*)"')
_SHOW: Final = re.compile(r"\s*show\s+(all\s+)?(tables|topics)[\s;]*", re.IGNORECASE)
_INSTALL: Final = re.compile(r"\b(install|update\s+extensions)\b", re.IGNORECASE)
_HOW_TO_INSTALL: Final = """python -c 'import duckdb; duckdb.install_extension("NAME")'"""


class UnknownColumn(QueryError):
    """A column is unknown, or has the wrong type. Only a sample has given the columns of these topics."""

    def __init__(self, text: str, sampled: Collection[str]) -> None:
        super().__init__(text)
        self.sampled: Final = sampled


class _Table:
    """DuckDB turns an error of a scan into a text with a traceback, so this keeps the error itself."""

    def __init__(self, scan: Scan, wording: Wording) -> None:
        self._scan: Final = scan
        self._wording: Final = wording
        self._renamed: Final[dict[tuple[str, ...], list[str]]] = {}
        self._schema: Final = pa.schema(wording.told_apart(pa.struct(scan.schema), self._renamed))
        self.is_sampled: Final = scan._is_sampled
        self.has_guessed: Final = scan._has_guessed
        self.mixed: Final = dict(scan._rows.mixed)
        self.error: ClientError | QueryError | None = None

    def warnings(self, scanned: str | None) -> Iterator[str]:
        """About the fields that the query names, and the columns that its plans read. None stands for all."""
        pairs = zip(self._scan.schema, self._schema.names, strict=True)
        read = {old.name: old.type for old, new in pairs if scanned is None or has_word(scanned, new)}
        for path, text in self._scan._rows.doubts.items():
            if path[0] in read or self._wording.may_use(path):
                yield text
        alike = [group for type in read.values() for group in alike_in(type)]
        for old, new in self._renamed.items():
            if read.keys() & old or list(old) in alike or self._wording.may_use(old):
                yield (
                    f"The fields {' and '.join(old)} differ only in case, which SQL ignores. "
                    f"In this query, they are the columns {' and '.join(new)}."
                )

    def __arrow_c_schema__(self) -> object:
        return self._schema.__arrow_c_schema__()

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        return pa.RecordBatchReader.from_batches(self._schema, self._batches()).__arrow_c_stream__(requested_schema)

    def _batches(self) -> Iterator[pa.RecordBatch]:
        try:
            with closing(self._scan._batches()) as batches:
                for batch in batches:
                    self._check_sample()
                    yield self._with_new_names(batch) if self._renamed else batch
        except (ClientError, QueryError) as error:
            self.error = error
            raise

    def _check_sample(self) -> None:
        """The statements were checked only for the mixed columns that the sample had shown."""
        for path, text in list(self._scan._rows.mixed.items()):
            if path not in self.mixed and self._wording.may_use(path):
                raise UnknownColumn(text, [self._scan._extent.topic])

    def _with_new_names(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        columns = [each.view(type) for each, type in zip(batch.columns, self._schema.types, strict=True)]
        return pa.record_batch(columns, self._schema)


class Database:
    """A name that DuckDB does not know is looked up among the topics. Only those are scanned."""

    def __init__(self, topics: Collection[str], scan: Callable[[str], Scan], scratch: Path) -> None:
        """DuckDB spills what does not fit in memory to the directory `scratch`."""
        self._topics: Final = topics
        self._scan: Final = scan
        self._tables: Final[dict[str, _Table]] = {}
        self._files: Final[dict[str, View]] = {}
        self._views: Final[list[View]] = []
        """Of the topics and the files."""
        self._wording = Wording("")
        self._scanned: str | None = ""
        self._connection: Final = duckdb.connect(config={**_SETTINGS, "temp_directory": str(scratch)})
        self._connection.execute("SET TimeZone = 'UTC'; SET enable_progress_bar = false")

    @property
    def used(self) -> Collection[str]:
        """The topics that the statements have named."""
        return self._tables.keys()

    @property
    def warnings(self) -> list[str]:
        """What the guess has done to the fields that the statements may use. It is complete once the result is read."""
        return [text for table in self._tables.values() for text in table.warnings(self._scanned)]

    @contextmanager
    def result(self, text: str) -> Iterator[duckdb.DuckDBPyRelation | None]:
        """Run the statements, and give the result of the last one. Raises QueryError or a scan's ClientError."""
        self._wording = Wording(text)
        try:
            for name in _QUOTED.findall(text):  # DuckDB would take "orders.json" for a file
                if name in self._topics:
                    self._add(name)
            relation = None
            if _SHOW.fullmatch(text):
                yield self._connection.from_arrow(pa.table({"name": pa.array(sorted(self._topics), pa.string())}))
                return
            for statement in self._connection.extract_statements(self._with_files(text)):
                is_about_extensions = statement.type.name in ("LOAD", "UPDATE_EXTENSIONS")
                if is_about_extensions and _INSTALL.search(statement.query):
                    raise QueryError(
                        f"this command downloads no extension, but loads installed ones: {_HOW_TO_INSTALL}"
                    )
                relation = self._run(statement)
                more = self._scanned_by(statement)
                self._scanned = None if self._scanned is None or more is None else f"{self._scanned} {more}"
            yield relation
        except (duckdb.Error, pa.ArrowException, OSError) as error:
            for table in self._tables.values():
                if table.error is not None:
                    raise table.error from None
            if isinstance(error, OSError) and error.errno:
                raise
            files = (each for file in self._files.values() for each in file.doubts.items())
            problem = "\n".join(
                [str(error), *self.warnings, *(it for path, it in files if self._wording.may_use(path))]
            )
            if isinstance(error, duckdb.BinderException):
                is_unknown = _NO_COLUMN.search(str(error))
                sampled = [
                    name for name, it in self._tables.items() if it.has_guessed or (is_unknown and it.is_sampled)
                ]
                raise UnknownColumn(problem, sampled) from None
            raise QueryError(self._quoting_advice(text) or problem) from None
        finally:
            self._connection.close()

    def _with_files(self, text: str) -> str:
        """Loads the CSV files, and puts their tables in the place of their names."""
        for mention in reversed(list(mentions(self._connection, text, self._topics))):
            if mention.name not in self._files:
                self._files[mention.name] = loaded(self._connection, f"_csv_{len(self._files)}", mention)
                self._add_view(self._files[mention.name])
            text = text[: mention.start] + self._files[mention.name].name + text[mention.end :]
        return text

    def _run(self, statement: Any) -> duckdb.DuckDBPyRelation | None:
        while True:
            check(self._connection, statement.query, self._views)
            try:
                return self._connection.sql(statement)
            except duckdb.CatalogException as error:
                found = _MISSING.search(str(error))
                if found is None or (topic := self._topic_for(found[1])) in self._tables:
                    raise
                self._add(topic)

    def _scanned_by(self, statement: Any) -> str | None:
        """A text with the columns that its plan reads, by a position or a whole row too. None if that is unknown."""
        if statement.type.name != "SELECT":
            return None if self._tables else ""
        try:
            plans = self._connection.execute(f"EXPLAIN (FORMAT JSON) {statement.query}").fetchall()
        except duckdb.Error:  # not every statement with a result has a plan
            return None
        nodes, found = [node for _, plan in plans for node in json.loads(plan)], list[str]()
        while nodes:
            node = nodes.pop()
            nodes += node["children"]
            for name in ("Projections", "Filters") if not node["children"] else ():
                part = node["extra_info"].get(name, [])
                found += [part] if isinstance(part, str) else part
        return " ".join(found)

    def _topic_for(self, name: str) -> str:
        same = [name] if name in self._topics else [each for each in self._topics if each.lower() == name.lower()]
        if len(same) != 1:
            raise QueryError(f"there is no topic {name}, or you may not see it; `barnabas topic list` shows the topics")
        return same[0]

    def _quoting_advice(self, text: str) -> str | None:
        for name in _UNQUOTED.findall(text):
            if name in self._topics:
                return f'a name with a dot or a hyphen needs double quotes in SQL: "{name}"'
        return None

    def _add(self, topic: str) -> None:
        if topic not in self._tables:
            scan = self._scan(topic)
            self._tables[topic] = table = _Table(scan, self._wording)
            self._connection.register(f"scan of {topic}", table)
            self._add_view(View(quoted(topic), f'FROM "scan of {topic}"', scan.schema, table.mixed, is_temporary=True))

    def _add_view(self, view: View) -> None:
        self._views.append(view)
        view.create(self._connection)
