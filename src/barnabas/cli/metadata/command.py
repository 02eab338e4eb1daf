"""`barnabas metadata dump|show|backup|restore`: the cluster's metadata in a node's files."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import fields
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from barnabas.cli.arguments.confirmation import Yes, ask
from barnabas.cli.arguments.options import noun
from barnabas.cli.connection.operating import Printer
from barnabas.cli.connection.session import in_trio
from barnabas.cli.failures import EXIT_FAILED, UsageError
from barnabas.cli.log.secrets import shown_setting, without_secrets
from barnabas.cli.terminal.wrapping import say
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import MetadataRecordError, ResourceType
from barnabas.operations.metadata_backup.archive import Backup
from barnabas.operations.metadata_backup.files import MetadataFiles
from barnabas.operations.metadata_backup.restore import prepare_restore
from barnabas.operations.records.coordinators import readable
from barnabas.operations.wording import counted

app = noun("Read, back up and restore the cluster's metadata in a node's files.")

_SHOWN: Final = ("offset", "epoch", "restored_end", "restored_epoch", "features", "cluster", "topics", "configs")

MetadataPath = Annotated[
    Path,
    typer.Argument(
        metavar="FILE|DIR",
        show_default=False,
        exists=True,
        help="A directory of log.dirs, or one snapshot or segment of __cluster_metadata-0.",
    ),
]


@app.callback()
def metadata() -> None:
    """Read, back up and restore the cluster's metadata in a node's files."""


@app.command()
def dump(
    path: MetadataPath,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON objects, one on each line.")] = False,
) -> None:
    """Print the records of the newest snapshot, and those after it in the log. The node may be running.

    Exits with 1 if something is corrupt. Records at the end of the log may not be committed. Secrets are left out.
    """
    files, file = MetadataFiles.find(path), None
    try:
        for place in files.records():
            kind, value = type(place.record).__name__.removesuffix("Record"), readable(without_secrets(place.record))
            if as_json:
                facts = {"offset": place.offset, "epoch": place.epoch, "type": kind, "value": value}
                typer.echo(json.dumps({"file": str(place.file), **facts}, ensure_ascii=False))
                continue
            if place.file != file:
                say(f"{place.file}:")
                file = place.file
            where = "" if place.offset is None else f"{place.offset} "
            say(f"  {where}{kind} {json.dumps(value, ensure_ascii=False)}", hang=6)
    except MetadataRecordError as error:
        _corrupt([*files.damage, str(error)])
    _corrupt(files.damage)


@app.command()
def backup(path: MetadataPath, file: Annotated[Path, typer.Argument(metavar="FILE", show_default=False)]) -> None:
    """Write the cluster's metadata to one file. PATH is the directory of a controller, which may be running.

    Keep the file as secret as the directory: it has the keys of users, passwords from `barnabas config alter`, and
    the credentials of mirror links.
    """
    taken = Backup.take(path)
    taken.write(file)
    topics = counted(len(taken.image.topics), "topic")
    say(f"{file}: {topics} of cluster {taken.cluster_id}, up to offset {taken.end.offset}")


@app.command()
def restore(
    file: Annotated[Path, typer.Argument(metavar="FILE", show_default=False)],
    config: Annotated[Path, typer.Option(metavar="FILE", help="The controller's properties file.")],
    yes: Yes = False,
) -> None:
    """Put a backup into the directory of a controller. Stop all controllers first, and restore each of them.

    Shows what will be lost before it changes anything. The current metadata is kept next to the restored metadata.
    """
    ready = in_trio(partial(prepare_restore, Backup.read(file), config, report=Printer().report))
    for line in ready.losses:
        say(line, err=True)
    ask(f"Restore {ready.directory}?", yes=yes, otherwise="nothing was restored")
    before = ready.run()
    say(f"{ready.directory} has the metadata up to offset {ready.backup.end.offset}")
    if before is not None:
        say(f"the previous metadata is in {before}")


@app.command()
def show(
    path: MetadataPath,
    part: Annotated[
        str, typer.Argument(metavar="[PART]", show_default=False, help="Only this part, such as topics/orders.")
    ] = "",
    as_json: Annotated[bool, typer.Option("--json", help="Print one JSON object.")] = False,
) -> None:
    """Print the state of the cluster that a node's files describe: brokers, topics, settings and the rest.

    Exits with 1 if something is corrupt.
    """
    files = MetadataFiles.find(path)
    try:
        found: Any = described(files.image())
    except MetadataRecordError as error:
        _corrupt([*files.damage, str(error)])
        return
    for name in filter(None, part.split("/")):
        if not isinstance(found, Mapping) or name not in found:
            names = ", ".join(found) if isinstance(found, Mapping) else "nothing"
            raise UsageError(f"there is no {name!r} in this part of the metadata; there is {names or 'nothing'}")
        found = found[name]
    if as_json:
        typer.echo(json.dumps(found, ensure_ascii=False, indent=2))
    else:
        _print(found, "")
    _corrupt(files.damage)


def described(image: MetadataImage) -> dict[str, Any]:
    """The image as nested dicts. Records without a section of their own go under `other`, by type."""
    topics = {
        topic.name: {
            "id": readable(topic.id),
            "configs": dict(sorted(image.configs.of_topic(topic.name).items())),
            "partitions": {
                str(partition.index): _without(partition.to_record(), "partition_id", "topic_id") for partition in topic
            },
        }
        for topic in sorted(image.topics, key=lambda topic: topic.name)
    }
    configs: dict[str, dict[str, dict[str, str]]] = {}
    for (kind, name), values in sorted(image.configs.by_resource.items()):
        if kind != ResourceType.TOPIC:
            shown = {setting: shown_setting(kind, setting, value) for setting, value in sorted(values.items())}
            configs.setdefault(ResourceType(kind).name.lower(), {})[name or "default"] = shown
    cluster, other = image.cluster, dict[str, list[Any]]()
    for part in fields(image):
        for record in () if part.name in _SHOWN else getattr(image, part.name).records():
            other.setdefault(type(record).__name__.removesuffix("Record"), []).append(readable(without_secrets(record)))
    return {
        "offset": image.offset,
        "epoch": image.epoch,
        "restored_end": image.restored_end,
        "features": dict(sorted(image.features.levels.items())),
        "controllers": {str(node): _without(each.to_record()) for node, each in sorted(cluster.controllers.items())},
        "brokers": {str(node): _without(each.to_record()) for node, each in sorted(cluster.brokers.items())},
        "topics": topics,
        "configs": configs,
        "other": other,
    }


def _without(record: object, *names: str) -> dict[str, Any]:
    return {name: value for name, value in readable(record).items() if name not in names}


def _print(found: Any, indent: str) -> None:
    """Print a line for each value, with a heading above each nested group."""
    if not isinstance(found, Mapping):
        say(f"{indent}{json.dumps(found, ensure_ascii=False)}")
        return
    for name, value in found.items():
        if isinstance(value, Mapping) and value:
            say(f"{indent}{name}:")
            _print(value, indent + "  ")
        else:
            say(f"{indent}{name}: {json.dumps(value, ensure_ascii=False)}", hang=len(indent) + 4)


def _corrupt(reasons: list[str] | tuple[str, ...]) -> None:
    for reason in reasons:
        say(f"barnabas: corrupt: {reason}", err=True)
    if reasons:
        raise typer.Exit(EXIT_FAILED)
