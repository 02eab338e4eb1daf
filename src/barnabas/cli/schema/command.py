"""`barnabas schema list|show|register|check|diff|compatibility|delete`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from barnabas.cli.arguments.confirmation import Yes, ask
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.failures import EXIT_FAILED, CommandError, UsageError
from barnabas.cli.schema import view
from barnabas.cli.schema.files import SchemaType, explained, read_schema
from barnabas.cli.schema.session import Registry, with_registry
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Compatibility, SchemaVersion
from barnabas.operations.schemas.deletion import delete_versions
from barnabas.operations.schemas.reasons import read_reasons
from barnabas.operations.schemas.subjects import LEVELS, fetch_subjects, level_in_effect, own_level, set_level

app = noun("Schemas of records, in a schema registry.")

_Subject = Annotated[str, typer.Argument(metavar="SUBJECT", show_default=False)]
_Version = Annotated[
    int | None, typer.Argument(metavar="VERSION", min=1, help="Default: the latest.", show_default=False)
]
_File = Annotated[Path, typer.Argument(metavar="FILE", show_default=False)]
_Type = Annotated[SchemaType | None, typer.Option("--type", help="Default: by the file's name (.avsc, .json, .proto).")]
_References = Annotated[
    list[str] | None,
    typer.Option("--reference", metavar="NAME=SUBJECT:VERSION", help="Another schema that this one uses."),
]
_Normalize = Annotated[bool, typer.Option("--normalize", help="Ignore insignificant differences.")]


@app.command("list")
def list_subjects(
    prefix: Annotated[str, typer.Argument(metavar="PREFIX", help="Only subjects with this prefix.")] = "",
    deleted: Annotated[bool, typer.Option("--deleted", help="Deleted subjects too.")] = False,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """List subjects with their types, versions and compatibility levels."""
    found = with_registry(registry, access, lambda client: fetch_subjects(client, prefix, deleted=deleted))
    view.show_subjects(found, as_json=as_json)


@app.command()
def show(
    subject: Annotated[str | None, typer.Argument(metavar="SUBJECT", show_default=False)] = None,
    version: _Version = None,
    schema_id: Annotated[int | None, typer.Option("--id", metavar="ID", help="The schema with this id.")] = None,
    text: Annotated[bool, typer.Option("--text", help="Only the schema, as it is stored.")] = False,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Show a schema: a version of a subject, or the one with an id."""
    if (subject is None) == (schema_id is None):
        raise UsageError("which schema? Give a subject, or --id")
    if subject is not None:
        found = with_registry(registry, access, lambda client: client.version(subject, version or "latest"))
        view.show_version(found, text_only=text, as_json=as_json)
    elif schema_id is not None:
        schema, uses = with_registry(registry, access, lambda client: view.fetch_by_id(client, schema_id))
        view.show_by_id(schema_id, schema, uses, text_only=text, as_json=as_json)


@app.command()
def register(
    subject: _Subject,
    file: _File,
    kind: _Type = None,
    reference: _References = None,
    normalize: _Normalize = False,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Register the schema in a file as the next version of a subject.

    Nothing changes if the subject already has this schema.
    """
    schema = read_schema(file, kind, reference or ())

    async def run(client: SchemaRegistry) -> SchemaVersion:
        try:
            await client.register(subject, schema, normalize=normalize)
            return await client.look_up(subject, schema, normalize=normalize)
        except SchemaRegistryError as error:
            raise explained(error, file, subject) from None

    found = with_registry(registry, access, run)
    if as_json:
        show_json({"subject": subject, "version": found.version, "id": found.id, "type": schema.type})
    else:
        say(f"{file} is version {found.version} of {subject}, and its id is {found.id}")


@app.command()
def check(
    subject: _Subject,
    file: _File,
    version: Annotated[
        int | None,
        typer.Option(
            "--version",
            metavar="VERSION",
            min=1,
            help="Default: the versions that the subject's compatibility level requires.",
        ),
    ] = None,
    kind: _Type = None,
    reference: _References = None,
    normalize: _Normalize = False,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Check whether a file may be the next version of a subject.

    Exits with 1 if not, and names the incompatible fields.
    """
    schema = read_schema(file, kind, reference or ())

    async def run(client: SchemaRegistry) -> Compatibility:
        await client.versions(subject)  # otherwise, a mistake in the name would look like success
        try:
            return await client.check(subject, schema, version=version or "all", normalize=normalize)
        except SchemaRegistryError as error:
            raise explained(error, file, subject) from None

    found = with_registry(registry, access, run)
    view.show_check(file, subject, found.is_compatible, read_reasons(found.reasons, schema.text), as_json=as_json)
    if not found.is_compatible:
        raise typer.Exit(EXIT_FAILED)


@app.command()
def diff(
    subject: _Subject,
    old: Annotated[
        int | None, typer.Argument(metavar="OLD", min=1, help="Default: the one before NEW.", show_default=False)
    ] = None,
    new: Annotated[
        int | None, typer.Argument(metavar="NEW", min=1, help="Default: the latest.", show_default=False)
    ] = None,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Show what changed between two versions of a subject."""

    async def run(client: SchemaRegistry) -> tuple[SchemaVersion, SchemaVersion]:
        to = await client.version(subject, new or "latest")
        before = [number for number in await client.versions(subject) if number < to.version]
        if old is None and not before:
            raise CommandError(f"{subject} has no version before {to.version}")
        return await client.version(subject, old or before[-1]), to

    view.show_difference(*with_registry(registry, access, run), as_json=as_json)


@app.command()
def compatibility(
    subject: Annotated[
        str, typer.Argument(metavar="SUBJECT", help="Default: the registry's own level.", show_default=False)
    ] = "",
    level: Annotated[
        str | None, typer.Option("--set", metavar="LEVEL", help=f"Change it to one of {', '.join(LEVELS)}.")
    ] = None,
    inherit: Annotated[
        bool, typer.Option("--inherit", help="Remove the subject's own settings, so that the registry's apply.")
    ] = False,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Show or change the compatibility level that new versions must meet."""
    if inherit and (level is not None or not subject):
        raise UsageError("--inherit needs a subject, and cannot be combined with --set")
    if level is not None and level.upper() not in LEVELS:
        raise UsageError(f"--set {level!r} is not one of {', '.join(LEVELS)}")

    async def run(client: SchemaRegistry) -> tuple[str, bool]:
        if level is not None or inherit:
            await set_level(client, subject, level and level.upper())
        return await level_in_effect(client, subject), bool(subject) and await own_level(client, subject) is None

    found, is_inherited = with_registry(registry, access, run)
    if as_json:
        show_json({"subject": subject or None, "compatibility": found, "inherited": is_inherited})
    else:
        say(f"{subject or 'the registry'} has the level {found}{', which it inherits' * is_inherited}")


@app.command()
def delete(
    subject: _Subject,
    version: Annotated[
        int | None, typer.Argument(metavar="VERSION", min=1, help="Default: all versions.", show_default=False)
    ] = None,
    permanent: Annotated[
        bool,
        typer.Option("--permanent", help="Delete permanently. Otherwise, consumers can still read the schemas by id."),
    ] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    registry: Registry = None,
    *,
    access: Access,
) -> None:
    """Delete a subject, or one version of it. At a terminal, this asks first."""
    what = subject if version is None else f"version {version} of {subject}"
    how = ", for good" if permanent else ""
    harm = " Records that were written with a deleted schema can no longer be decoded." if permanent else ""
    ask(f"Delete {what}{how}?{harm}", yes=yes, otherwise="nothing was deleted")
    gone = with_registry(
        registry, access, lambda client: delete_versions(client, subject, version, permanent=permanent)
    )
    if as_json:
        show_json({"subject": subject, "versions": gone, "permanent": permanent})
    else:
        numbers = ", ".join(map(str, gone))
        say(f"deleted version{'s' * (len(gone) != 1)} {numbers} of {subject}{how}")
