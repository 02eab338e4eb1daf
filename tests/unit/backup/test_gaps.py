"""Apache Kafka's leader closes a transaction when it appends the marker, which may not be replicated yet."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from barnabas.backup.saving import between_commits
from barnabas.backup.saving.between_commits import OFFSETS_TOPIC, _Disturbed, _Reader


@pytest.mark.parametrize("is_committing", [True, False])
async def test_a_marker_that_waits_for_a_follower_is_no_gap(monkeypatch, is_committing):
    async def ends(_, partitions, *, read_committed=False):
        return {tp: 5 - (read_committed and tp == ("b", 0)) for tp in partitions}

    async def transactions(_, states=(), producer_ids=()):
        return ["teller"] if is_committing and "PrepareCommit" in states else []

    monkeypatch.setattr(_Reader, "_ends", ends)
    monkeypatch.setattr(_Reader, "_open_transactions", AsyncMock(return_value=set()))
    monkeypatch.setattr(between_commits, "list_transactions", transactions)
    view = SimpleNamespace(has_partitions=lambda _: True, topics={OFFSETS_TOPIC: SimpleNamespace(partitions=[0])})
    reader = _Reader(SimpleNamespace(view=view), [("a", 0), ("b", 0)], AsyncMock(return_value="read"))
    if is_committing:
        with pytest.raises(_Disturbed):
            await reader._during_a_gap({0})
    else:
        assert await reader._during_a_gap({0}) == "read"
