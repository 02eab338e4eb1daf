"""Removes the secrets from metadata records before a command shows them. People paste dumps into tickets."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from barnabas.metadata.forwarded_responses import without_password
from barnabas.metadata.mirror_records import MirrorLinkRecord
from barnabas.metadata.records import ConfigRecord, NoOpRecord, ResourceType, UserScramCredentialRecord
from barnabas.runtime.settings.settings import HIDDEN
from barnabas.server.configs.node_configs import is_secret


def without_secrets(record: object) -> Any:
    """The record without passwords, and without the keys against which passwords could be guessed."""
    match record:
        case NoOpRecord():
            return replace(record, answer=without_password(record).answer)
        case UserScramCredentialRecord():
            return replace(record, stored_key=b"", server_key=b"")
        case MirrorLinkRecord():
            return replace(record, source=tuple((name, HIDDEN) for name, _ in record.source))
        case ConfigRecord(value=str(value)):
            return replace(record, value=shown_setting(record.resource_type, record.name, value))
    return record


def shown_setting(resource_type: int, name: str, value: str) -> str:
    """The value, unless DescribeConfigs hides it too."""
    if resource_type != ResourceType.BROKER:
        return value
    return HIDDEN if is_secret(name) else value
