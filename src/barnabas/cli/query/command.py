"""`barnabas query "SELECT ..."`: its options, and the scans that they ask for."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Lock
from typing import Annotated, Any, Final

import typer

from barnabas.cli.arguments.options import noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.schema.options import Registry
from barnabas.cli.schema.session import known_registry
from barnabas.cli.terminal.progress import Progress, is_watched, progress_bar
from barnabas.cli.terminal.wrapping import say
from barnabas.client.errors import ClientError, ConfigurationError
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.installation import install_command

app = noun()

_FILES: Final = {".parquet": "parquet", ".csv": "csv", ".json": "json", ".jsonl": "json", ".ndjson": "json"}
_FLAGS: Final = {
    "skip_bad_records=True": "--skip-bad-records",
    "registry=URL": "--registry URL",
    'key_format="bytes"': "--key-format bytes",
    'value_format="bytes"': "--value-format bytes",
    "latest_per_key": "--latest-per-key",
    **{f"{name}='": f"--{name.replace('_', '-')} '" for name in ("since", "until", "key_format", "value_format")},
}
"""For the options of `scan` that its errors name."""


def _each_topic(value: str, text: str) -> Any:
    return typer.Option(metavar=f"[TOPIC=]{value}", help=text, show_default=False)


@app.command()
def query(
    sql: Annotated[str, typer.Argument(metavar="SQL", help="The query. - reads it from standard input.")],
    since: Annotated[
        list[str] | None, _each_topic("TIME", "Read from this time on, such as 2h or 2026-01-31T12:00:00.")
    ] = None,
    until: Annotated[list[str] | None, _each_topic("TIME", "Read only the records before this time.")] = None,
    latest_per_key: Annotated[
        list[str] | None,
        typer.Option(metavar="TOPIC", help="Read this topic as a table: the last record of each key."),
    ] = None,
    key_format: Annotated[
        list[str] | None, _each_topic("FORMAT", "json, string, bytes, int32, int64 or float64.")
    ] = None,
    value_format: Annotated[list[str] | None, _each_topic("FORMAT", "The same for values.")] = None,
    skip_bad_records: Annotated[
        bool, typer.Option("--skip-bad-records", help="Leave out records that cannot be decoded, and count them.")
    ] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print one JSON object on each line.")] = False,
    as_csv: Annotated[bool, typer.Option("--csv", help="Print CSV.")] = False,
    for_spreadsheet: Annotated[
        bool,
        typer.Option(
            "--for-spreadsheet",
            help="CSV with ' before numbers of over 15 digits, and strings that start with no letter or bracket.",
        ),
    ] = False,
    output: Annotated[
        Path | None, typer.Option("--output", "-o", metavar="FILE", help="Write a .parquet, .csv or .jsonl file.")
    ] = None,
    schema_registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Answer a question about topics in standard SQL. DuckDB runs it in this process, and topics are its tables."""
    if not all(map(find_spec, ("duckdb", "pyarrow", "fastavro"))):
        raise CommandError(f"`barnabas query` needs an extra: {install_command('frames')}")
    from barnabas.cli.query.results import publish  # noqa: PLC0415 - the extra `frames`
    from barnabas.frames import ColumnMismatch, Scan, scan  # noqa: PLC0415
    from barnabas.frames.errors import QueryError  # noqa: PLC0415
    from barnabas.frames.queries import Database, UnknownColumn  # noqa: PLC0415

    form = _form(as_json, as_csv, for_spreadsheet, output)
    text = sys.stdin.read().removeprefix("\ufeff") if sql == "-" else sql
    topics = {each.name for each in with_admin(access, lambda admin: admin.list_topics())}
    lists = {"since": since, "until": until, "key_format": key_format, "value_format": value_format}
    options = _Options({name: given or () for name, given in lists.items()}, latest_per_key or (), topics)
    registry = known_registry(schema_registry, access)
    shared: dict[str, Any] = {
        "registry": registry and SchemaRegistry(registry.pop("url"), request_timeout=access.timeout, **registry),
        "skip_bad_records": skip_bad_records,
        "client_id": access.client_id,
        "request_timeout": access.timeout,
        **access.security,
    }

    def answer(scratch: Path) -> None:
        def scan_of(topic: str) -> Scan:
            return scan(topic, access.bootstrap, progress=bars.show, **shared, **options.of(topic))

        database = Database(topics, scan_of, scratch)
        with _Bars() as bars, database.result(text) as relation:
            options.check_used(database.used)
            publish(relation, form, output, scratch, bars.close)
        for warning in database.warnings:
            say(f"barnabas: {warning}", err=True)

    with TemporaryDirectory(prefix="barnabas-query-") as scratch, _in_own_words(QueryError):
        while True:
            try:
                return answer(Path(scratch))
            except UnknownColumn as unknown:
                sampled = [topic for topic in unknown.sampled if options.sample_all(topic)]
                if not sampled:
                    raise
                problem = str(unknown).splitlines()[0]
                say(f"barnabas: {problem} Taking the columns from every record of {', '.join(sampled)}.", err=True)
            except ColumnMismatch as mismatch:
                if not options.sample_all(mismatch.topic):
                    raise CommandError(f"{mismatch.place}: {mismatch.problem}") from None
                say(
                    f"barnabas: {mismatch.place}: {mismatch.problem}; reading the topic again for its columns", err=True
                )


def _form(as_json: bool, as_csv: bool, for_spreadsheet: bool, output: Path | None) -> str:
    asked = {"json"} if as_json else set()
    asked |= {"csv"} if as_csv or for_spreadsheet else set()
    asked |= {_FILES[output.suffix.lower()]} if output is not None and output.suffix.lower() in _FILES else set()
    if len(asked) > 1:
        raise UsageError(f"choose one format, and not {' and '.join(sorted(asked))}")
    if output is not None and not asked:
        raise UsageError(f"--output {output} must end in .parquet, .csv or .jsonl")
    return "spreadsheet" if for_spreadsheet else next(iter(asked), "table")


class _Options:
    """An option without a topic is for all. Only a table, which needs its old records too, gets no time from that."""

    def __init__(self, lists: Mapping[str, Sequence[str]], tables: Sequence[str], topics: Collection[str]) -> None:
        self._by_topic: Final[dict[str, dict[str, Any]]] = {"": {}} | {it: {"latest_per_key": True} for it in tables}
        for name, texts in lists.items():
            for text in texts:
                topic, _, value = text.rpartition("=")
                self._by_topic.setdefault(topic, {})[name] = value
        if unknown := [topic for topic in self._by_topic if topic and topic not in topics]:
            raise UsageError(f"there is no topic {unknown[0]}; `barnabas topic list` shows the topics")

    def of(self, topic: str) -> dict[str, Any]:
        own, for_all = self._by_topic.get(topic, {}), dict(self._by_topic[""])
        if own.get("latest_per_key"):
            for_all.pop("since", None)
        return for_all | own

    def sample_all(self, topic: str) -> bool:
        """False if the scan has done that already."""
        own = self._by_topic.setdefault(topic, {})
        is_new, own["sample"] = "sample" not in own, None
        return is_new

    def check_used(self, used: Collection[str]) -> None:
        if idle := [topic for topic in self._by_topic if topic and topic not in used]:
            raise UsageError(f"an option names the topic {idle[0]}, which the query does not read")


class _Bars(ExitStack):
    """One bar for the topic that is being read. DuckDB's threads call `show`."""

    def __init__(self) -> None:
        super().__init__()
        self._lock: Final = Lock()
        self._shown: tuple[str, int, Progress] | None = None

    def show(self, topic: str, done: int, total: int) -> None:
        with self._lock:
            if self._shown is None or self._shown[0] != topic or done < self._shown[1]:
                self.close()
                tell = self.enter_context(progress_bar(topic, total, watched=is_watched(prints=False)))
            else:
                tell = self._shown[2]
            self._shown = (topic, done, tell)
            tell(done)


@contextmanager
def _in_own_words(refusal: type[Exception]) -> Iterator[None]:
    try:
        yield
    except refusal as error:
        raise CommandError(str(error)) from None
    except ClientError as error:
        text = str(error)
        for option, flag in _FLAGS.items():
            text = text.replace(option, flag)
        if text == str(error):
            raise
        raise (UsageError if isinstance(error, ConfigurationError) else CommandError)(text) from None
