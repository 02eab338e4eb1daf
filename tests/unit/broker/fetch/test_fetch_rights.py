"""Fetch sessions and topic ids, where permissions are checked."""

from __future__ import annotations

from itertools import count
from types import SimpleNamespace

import pytest

from barnabas.broker.fetch.fetch_session import NO_SESSION, FetchSessionCache
from barnabas.broker.handlers.records.fetch import open_context, read_params
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.fetch import FetchRequest


def fetch(sessions, user, session_id, epoch, *, reads=True):
    topics = [FetchRequest.FetchTopic(topic=user, partitions=[FetchRequest.FetchPartition()])]
    body = FetchRequest(session_id=session_id, session_epoch=epoch, topics=topics)
    subject = SimpleNamespace(name=user, may_any=lambda *_: reads)
    return open_context(sessions, body, read_params(body, 12, 1), 0.0, subject).finish(0.0)


def test_a_session_does_not_exist_for_other_users() -> None:
    sessions = FetchSessionCache(10, count(1).__next__)
    session_id = fetch(sessions, "alice", NO_SESSION, 0)
    with pytest.raises(WireError) as refused:
        fetch(sessions, "mallory", session_id, 1)
    assert refused.value.code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    fetch(sessions, "mallory", session_id, -1)
    assert fetch(sessions, "alice", session_id, 1) == session_id
    fetch(sessions, "alice", session_id, -1)
    assert len(sessions) == 0


def test_a_user_who_may_read_nothing_gets_no_session() -> None:
    sessions = FetchSessionCache(10, count(1).__next__)
    assert fetch(sessions, "mallory", NO_SESSION, 0, reads=False) == NO_SESSION
    assert len(sessions) == 0
