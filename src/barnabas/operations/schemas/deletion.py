"""Deletes schemas. A registry requires a soft delete before a permanent one."""

from __future__ import annotations

from typing import Final

from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.rest import SchemaRegistry

_NOT_DELETED_BEFORE: Final = (40405, 40407)


async def delete_versions(
    client: SchemaRegistry, subject: str, version: int | None, *, permanent: bool = False
) -> list[int]:
    """Delete one version of a subject, or all. Returns their numbers."""
    try:
        return await _delete(client, subject, version, permanent=permanent)
    except SchemaRegistryError as error:
        if error.code not in _NOT_DELETED_BEFORE:
            raise
    await _delete(client, subject, version, permanent=False)
    return await _delete(client, subject, version, permanent=True)


async def _delete(client: SchemaRegistry, subject: str, version: int | None, *, permanent: bool) -> list[int]:
    if version is None:
        return await client.delete_subject(subject, permanent=permanent)
    return [await client.delete_version(subject, version, permanent=permanent)]
