"""A fixture for folders of tests that write many real files, and in which no machine loses power."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from barnabas import system


@pytest.fixture(scope="module", autouse=True)
def quick_syncs() -> Iterator[None]:
    """Nobody waits for the platter, which would take longer than all else. A closed file is still an error."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "fsync", os.fstat)
        patch.setattr(system, "sync_data", os.fstat)
        yield
