"""The names of the levels of `metadata.version`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

METADATA_VERSION: Final = "metadata.version"
RELEASES: Final[Mapping[int, str]] = {30: "4.3-IV0", 31: "4.4-IV0", 32: "4.4-IV1", 33: "4.4-IV2"}
_EARLIER: Final = re.compile(r"(3\.[3-9]|4\.[0-2])(-IV[0-9])?")


def metadata_level(release: str) -> int | None:
    """The level of `4.4-IV1`, or the highest of `4.4`. It is 0 for a release below all that Barnabas can run at."""
    levels = (level for level, name in RELEASES.items() if release in (name, name.partition("-")[0]))
    return max(levels, default=0 if _EARLIER.fullmatch(release) else None)
