"""The names of the levels of `metadata.version`, and the step that finalises an upgrade."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from barnabas.operations.errors import OperationError

if TYPE_CHECKING:
    from barnabas.client.admin import Admin

METADATA_VERSION: Final = "metadata.version"
RELEASES: Final[Mapping[int, str]] = {30: "4.3-IV0", 31: "4.4-IV0", 32: "4.4-IV1", 33: "4.4-IV2"}
_OF_A_RELEASE: Final = (METADATA_VERSION, "share.version", "streams.version", "barnabas.version")
_EARLIER: Final = re.compile(r"(3\.[3-9]|4\.[0-2])(-IV[0-9])?")


def metadata_level(release: str) -> int | None:
    """The level of `4.4-IV1`, or the highest of `4.4`. It is 0 for a release below all that Barnabas can run at."""
    levels = (level for level, name in RELEASES.items() if release in (name, name.partition("-")[0]))
    return max(levels, default=0 if _EARLIER.fullmatch(release) else None)


async def upgrade_features(admin: Admin, *, validate_only: bool = False) -> dict[str, int]:
    """Raise the features that come with a release, and return their levels. Earlier releases can no longer join."""
    brokers = [each.node.id for each in (await admin.describe_cluster()).brokers if not each.fenced]
    found = [await admin.describe_features(broker=broker) for broker in brokers]
    # If some brokers have an older release, the cluster refuses the newer brokers' level, and says why.
    offered = {name: [each[name].highest for each in found if name in each] for name in _OF_A_RELEASE}
    levels = {name: max(highest) for name, highest in offered.items() if highest}
    if METADATA_VERSION not in levels:
        raise OperationError("this cluster has no metadata.version: its brokers are older than Apache Kafka 3.3")
    await admin.update_features(levels, downgrade=False, validate_only=validate_only)
    return levels
