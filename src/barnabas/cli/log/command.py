"""`barnabas log dump`."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from barnabas.cli.arguments.options import noun
from barnabas.cli.failures import EXIT_FAILED, UsageError
from barnabas.cli.log.files import Entry, Wanted, read_file
from barnabas.cli.terminal.progress import is_watched, progress_bar
from barnabas.cli.terminal.wrapping import say

app = noun("Read the files of nodes.")

_TIMES: Final = frozenset({"timestamp", "delete_horizon"})


@app.callback()
def log() -> None:
    """Read the files of nodes."""


@app.command()
def dump(
    paths: Annotated[
        list[Path],
        typer.Argument(
            metavar="FILE|DIR...", show_default=False, exists=True, help="Files or folders of a log directory."
        ),
    ],
    records: Annotated[bool, typer.Option("--records", help="Print records too, not only batches.")] = False,
    first: Annotated[
        int, typer.Option("--from", min=0, metavar="OFFSET", help="Skip everything before this offset.")
    ] = 0,
    last: Annotated[
        int | None, typer.Option("--to", min=0, metavar="OFFSET", help="Skip everything after this offset.")
    ] = None,
    topic: Annotated[
        str | None,
        typer.Option(
            metavar="TOPIC", help="Decode records as if they were in this topic, whatever the folder is called."
        ),
    ] = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON objects, one on each line.")] = False,
) -> None:
    """Show the contents of segments, indexes, snapshots and checkpoints. Nodes may be running; nothing is changed.

    Records of __consumer_offsets, __transaction_state, __share_group_state and __cluster_metadata are decoded. Exits
    with 1 if something is corrupt.
    """
    watched, corrupt = is_watched(prints=True), list[Path]()
    done, total = 0, sum(file.stat().st_size for file in _all_files(paths)) if watched else 0
    with progress_bar("log", total, watched=watched) as progress:
        for path, entries in _files(paths, Wanted(records, first, last), topic):
            if not as_json:
                say(f"{path}:")
            for entry in entries:
                if as_json:
                    typer.echo(_json(path, entry))
                else:
                    say(_text(entry), hang=6)
                if entry.kind == "damage" and path not in corrupt:
                    corrupt.append(path)
                elif entry.kind == "batch":
                    progress(done + entry.facts["position"])
            done += path.stat().st_size if watched else 0
    if corrupt:
        more = f" and {len(corrupt) - 1} more" if len(corrupt) > 1 else ""
        say(
            f"barnabas: {corrupt[0]}{more}: corrupt; a node cuts its log at the first bad batch when it recovers",
            err=True,
        )
        raise typer.Exit(EXIT_FAILED)


def _all_files(paths: Iterable[Path]) -> Iterator[Path]:
    """The named files, and all files in the named folders and their subfolders."""
    for path in paths:
        yield from sorted(each for each in path.rglob("*") if each.is_file()) if path.is_dir() else [path]


def _files(paths: Sequence[Path], wanted: Wanted, topic: str | None) -> Iterator[tuple[Path, Iterator[Entry]]]:
    """The log files among them. Raises UsageError if an explicitly named file is not a log file."""
    for path in _all_files(paths):
        entries = read_file(path, wanted, topic)
        if entries is not None:
            yield path, entries
        elif path in paths:
            raise UsageError(
                f"{path} is not a log file; log files are 00000000000000000000.log, .index, .timeindex, .txnindex, "
                ".snapshot, .checkpoint, and the checkpoints by their names"
            )


def _json(path: Path, entry: Entry) -> str:
    return json.dumps({"file": str(path), "kind": entry.kind, **entry.facts}, ensure_ascii=False)


def _text(entry: Entry) -> str:
    """`kind name=value ...`. Flags that are false are left out."""
    facts = [
        f"{name}={_value(name, value)}"
        for name, value in entry.facts.items()
        if value is not False and not (value is None and entry.kind != "record")
    ]
    indent = "    " if entry.kind == "record" else "  "
    return indent + " ".join([entry.kind, *facts])


def _value(name: str, value: Any) -> str:
    if name in _TIMES and isinstance(value, int) and value >= 0:
        return f"{datetime.fromtimestamp(value / 1000, UTC):%Y-%m-%dT%H:%M:%S}.{value % 1000:03d}Z"
    if isinstance(value, str) and value.isprintable() and value and " " not in value and name != "value":
        return value
    return json.dumps(value, ensure_ascii=False)
