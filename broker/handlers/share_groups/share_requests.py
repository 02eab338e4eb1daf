"""Shared by the handlers of share groups."""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.protocol.errors import ErrorCode, WireError

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage


def check_enabled(image: MetadataImage) -> None:
    """Raises `WireError` until the cluster has `share.version`. Before that, older nodes may read what is written."""
    if not image.features.has_share_groups:
        raise WireError(
            ErrorCode.UNSUPPORTED_VERSION, "The cluster's share.version is 0: run barnabas features upgrade"
        )


def check_group(group_id: str, image: MetadataImage) -> None:
    """Raises `WireError` if there can be no share group with this id."""
    check_enabled(image)
    if not group_id:
        raise WireError(ErrorCode.INVALID_GROUP_ID)
