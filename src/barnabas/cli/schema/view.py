"""Shows subjects and schemas."""

from __future__ import annotations

from collections.abc import Sequence
from difflib import unified_diff
from pathlib import Path
from typing import Any

import typer

from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Schema, SchemaVersion
from barnabas.operations.schemas.reasons import Reasons
from barnabas.operations.schemas.subjects import Subject, ranges_text
from barnabas.operations.schemas.texts import readable


def show_subjects(subjects: Sequence[Subject], *, as_json: bool) -> None:
    """A table, or a list of their facts."""
    if as_json:
        facts = [
            {
                "subject": each.name,
                "type": each.type,
                "id": each.id,
                "versions": list(each.versions),
                "compatibility": each.level,
                "deleted": each.is_deleted,
            }
            for each in subjects
        ]
        show_json(facts)
        return
    if not subjects:
        say("no subjects were found")
        return
    deleted = any(each.is_deleted for each in subjects)
    rows = [
        [each.name, each.type, ranges_text(each.versions), each.id, each.level, *(["deleted"] * each.is_deleted)]
        for each in subjects
    ]
    columns = ["subject", "type", "versions", "latest id", "compatibility", *([""] * deleted)]
    show_table(columns, [[*row, *[""] * (len(columns) - len(row))] for row in rows])


async def fetch_by_id(client: SchemaRegistry, id: int) -> tuple[Schema, list[tuple[str, int]]]:
    """A schema, and the subjects and versions that have it."""
    return await client.schema(id), await client.uses(id)


def show_version(found: SchemaVersion, *, text_only: bool, as_json: bool) -> None:
    """The schema of a version."""
    if as_json:
        show_json({"subject": found.subject, "version": found.version, "id": found.id, **_facts(found.schema)})
    else:
        head = f"{found.subject}, version {found.version}, id {found.id}, {found.schema.type}"
        _show(head, found.schema, text_only=text_only)


def show_by_id(id: int, schema: Schema, uses: Sequence[tuple[str, int]], *, text_only: bool, as_json: bool) -> None:
    """The schema with an id."""
    if as_json:
        places = [{"subject": subject, "version": version} for subject, version in uses]
        show_json({"id": id, **_facts(schema), "uses": places})
        return
    places_text = "; ".join(f"{subject}, version {version}" for subject, version in uses)
    _show(f"{places_text or 'deleted'}, id {id}, {schema.type}", schema, text_only=text_only)


def show_check(file: Path, subject: str, is_compatible: bool, found: Reasons, *, as_json: bool) -> None:
    """Whether a schema may be the next version, and why not."""
    if as_json:
        reasons = [{"field": each.field, "type": each.kind, "message": each.text} for each in found.reasons]
        facts = {"subject": subject, "compatible": is_compatible, "version": found.version, "level": found.level}
        show_json({**facts, "reasons": reasons})
    elif is_compatible:
        say(f"{file} may be the next version of {subject}")
    else:
        where = "" if found.version is None else f" after version {found.version}"
        level = "" if found.level is None else f" ({found.level})"
        say(f"{file} may not be the next version of {subject}{where}{level}:")
        for each in found.reasons:
            say(f"  {each}", hang=4)


def show_difference(old: SchemaVersion, new: SchemaVersion, *, as_json: bool) -> None:
    """Print the lines that changed. JSON schemas are first formatted the same way."""
    before, after = (readable(each.schema).splitlines() for each in (old, new))
    old_name, new_name = (f"{each.subject}, version {each.version}" for each in (old, new))
    lines = list(unified_diff(before, after, old_name, new_name, lineterm=""))
    if as_json:
        show_json({"subject": new.subject, "old": old.version, "new": new.version, "diff": lines})
        return
    for line in lines:
        typer.echo(line)
    if not lines:
        say(f"versions {old.version} and {new.version} of {new.subject} have the same schema")


def _show(head: str, schema: Schema, *, text_only: bool) -> None:
    if text_only:
        typer.echo(schema.text)
        return
    say(head)
    for each in schema.references:
        say(f"{each.name} is version {each.version} of {each.subject}")
    typer.echo(readable(schema))


def _facts(schema: Schema) -> dict[str, Any]:
    references = [{"name": each.name, "subject": each.subject, "version": each.version} for each in schema.references]
    return {"type": schema.type, "schema": schema.text, "references": references}
