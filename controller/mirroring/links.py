"""AlterMirrorLink: creates, changes and deletes a link."""

from __future__ import annotations

import re
from typing import Any, Final

from msgspec.structs import replace

from barnabas.controller.security.acls import check_can_have_acls
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.mirror_records import MirrorLinkRecord, MirrorState, RemoveMirrorLinkRecord
from barnabas.metadata.records import MetadataRecord
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_mirror_link import AlterMirrorLinkRequest, AlterMirrorLinkResponse
from barnabas.protocol.mirror_actions import LinkAction
from barnabas.replicated.patterns import Pattern, PatternError
from barnabas.replicated.runtime import Result

_NAME: Final = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,99}")
_SHORTEST_INTERVAL_MS: Final = 100
_MAX_BYTES: Final = 512 * 1024
"""A link is one record, and must fit into a batch of the metadata log."""


def handle_alter_mirror_link(
    state: ControllerState, request: AlterMirrorLinkRequest, _: RequestContext
) -> Result[MetadataRecord, AlterMirrorLinkResponse]:
    """`protocol/mirror_actions.py` says which values leave a field as it is."""
    record: MetadataRecord
    match request.action:
        case LinkAction.CREATE:
            record = _checked(state, _changed(_new(state, request), request))
        case LinkAction.ALTER:
            record = _checked(state, _changed(link_named(state, request.link), request))
        case LinkAction.DELETE:
            record = _deletion(state, link_named(state, request.link))
        case _:
            raise _invalid(f"Unknown action {request.action}.")
    return Result([] if request.validate_only else [record], AlterMirrorLinkResponse())


def link_named(state: ControllerState, name: str) -> MirrorLinkRecord:
    """Raises RESOURCE_NOT_FOUND."""
    link = state.image.mirrors.links.get(name)
    if link is None:
        raise WireError(ErrorCode.RESOURCE_NOT_FOUND, "There is no such mirror link.")
    return link


def _new(state: ControllerState, request: AlterMirrorLinkRequest) -> MirrorLinkRecord:
    if not _NAME.fullmatch(request.link):
        raise _invalid(
            "A link's name has up to 100 letters, digits, '.', '_' and '-', and begins with none of the three."
        )
    if request.link in state.image.mirrors.links:
        raise WireError(ErrorCode.DUPLICATE_RESOURCE, "A mirror link of this name exists already.")
    source_id = request.source_cluster_id or ""
    return MirrorLinkRecord(
        name=request.link, link_id=state.new_uuid(), bootstrap_servers="", source_cluster_id=source_id
    )


def _changed(link: MirrorLinkRecord, request: AlterMirrorLinkRequest) -> MirrorLinkRecord:
    if request.source_cluster_id not in (None, link.source_cluster_id):
        raise _invalid(f"The link copies from cluster {link.source_cluster_id}, not from {request.source_cluster_id}.")
    changes: dict[str, Any] = {}
    if request.bootstrap_servers is not None:
        # The old credentials go, or anybody who may alter a link could have them sent to a server of their own.
        changes |= {"bootstrap_servers": request.bootstrap_servers, "source": ()}
    if request.settings is not None:
        changes["source"] = tuple((each.name, str(each.secret, "utf-8", "replace")) for each in request.settings)
    for name in ("topics", "excluded_topics", "groups"):
        if (patterns := getattr(request, name)) is not None:
            changes[name] = tuple(patterns)
    for name in ("acls", "schemas", "paused"):
        if (flag := getattr(request, name)) != -1:
            changes[name] = bool(flag)
    for name, unchanged in (("throttle", -1), ("sync_interval_ms", -1), ("replication_factor", 0)):
        if (number := getattr(request, name)) != unchanged:
            changes[name] = number
    return replace(link, **changes)


def _checked(state: ControllerState, link: MirrorLinkRecord) -> MirrorLinkRecord:
    patterns = (*link.topics, *link.excluded_topics, *link.groups)
    texts = (link.bootstrap_servers, *patterns, *(name + value for name, value in link.source))
    if sum(len(text.encode()) + 8 for text in texts) > _MAX_BYTES:
        raise _invalid(f"The link's patterns and certificates take more than {_MAX_BYTES} bytes.")
    if not link.bootstrap_servers.strip():
        raise _invalid("A link needs the address of its source.")
    if link.source_cluster_id == state.config.cluster_id:
        raise _invalid("The source is this cluster itself.")
    if link.throttle < 0:
        raise _invalid("A throttle cannot be negative.")
    if link.sync_interval_ms < _SHORTEST_INTERVAL_MS:
        raise _invalid(f"The interval must be at least {_SHORTEST_INTERVAL_MS} ms.")
    if link.replication_factor < -1:
        raise _invalid("The replication factor must be larger than 0, or -1 for the cluster's default.")
    for text in patterns:
        try:
            Pattern(text)
        except PatternError as error:
            reason = f"`{text}` is not a valid regular expression: {error}."
            raise WireError(ErrorCode.INVALID_REGULAR_EXPRESSION, reason) from None
    before = state.image.mirrors.links.get(link.name)
    if link.acls and not (before is not None and before.acls):
        check_can_have_acls(state)
    return link


def _deletion(state: ControllerState, link: MirrorLinkRecord) -> RemoveMirrorLinkRecord:
    copies = [topic for topic in state.image.mirrors.topics_of(link.name) if topic.state != MirrorState.WRITABLE]
    if copies:
        first = min(state.image.topics.by_id[topic.topic_id].name for topic in copies)
        more = f" and {len(copies) - 1} more" if len(copies) > 1 else ""
        raise _invalid(
            f"The link still has read-only topics: {first}{more}. To keep them, promote them or fail over. "
            "Otherwise pause the link, and delete them."
        )
    return RemoveMirrorLinkRecord(name=link.name)


def _invalid(text: str) -> WireError:
    return WireError(ErrorCode.INVALID_REQUEST, text)
