"""Which replicas a broker doubts when it starts: the controllers may have been restored from a backup."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from barnabas.broker.replicas.restored_metadata import RestoredMetadata
from barnabas.metadata.log_epochs import LogEpochs
from barnabas.raft.log_view import EpochOffset
from barnabas.server.quorum.commit_checkpoint import CommittedNote

TOPIC = bytes(range(16))
BOTH = frozenset({(TOPIC, 0), (TOPIC, 1)})
KNOWN, FORGOTTEN = EpochOffset(7, 100), EpochOffset(7, 200)


class Start:
    """A broker with two replicas in leader epoch 5 by the metadata. `epochs`: what their logs know."""

    def __init__(
        self, note: CommittedNote | None, epochs: tuple[int, int] = (5, 5), committed: int = 120, trimmed_to: int = 0
    ) -> None:
        self.written: list[CommittedNote] = []
        states = [SimpleNamespace(key=(TOPIC, index), topic_id=TOPIC, index=index, leader_epoch=5) for index in (0, 1)]
        topics = SimpleNamespace(hosted_by=lambda _: states, by_id={TOPIC: SimpleNamespace(name="t")})
        logs = {("t", index): SimpleNamespace(topic_id=TOPIC, latest_epoch=epoch) for index, epoch in enumerate(epochs)}
        metadata_log = SimpleNamespace(
            note_before=note,
            start_offset=trimmed_to,
            epochs=lambda: [(6, 90), (7, 95), (8, 110)],
            has=lambda end: end == KNOWN,
            end_of=lambda offset: EpochOffset(9, offset),
            write_note=self.written.append,
        )
        parts: dict[str, Any] = dict.fromkeys(("channel", "peers", "broker_epoch", "apply", "give_up", "threads"))
        self.restored = RestoredMetadata(
            metadata_log,  # type: ignore[arg-type]
            SimpleNamespace(  # type: ignore[arg-type]
                image=SimpleNamespace(topics=topics, offset=119, log_epochs=LogEpochs((1, 6), (0, 80)))
            ),
            SimpleNamespace(  # type: ignore[arg-type]
                config=SimpleNamespace(broker_id=1), logs=SimpleNamespace(get=lambda *key: logs.get(key))
            ),
            committed=lambda: committed,
            **parts,
        )


@pytest.mark.parametrize("note", [None, CommittedNote(KNOWN)])
def test_nothing_is_doubted_while_the_controllers_know_as_much(note: CommittedNote | None) -> None:
    assert Start(note).restored.doubtful() == frozenset()


def test_everything_is_doubted_where_the_controllers_have_forgotten_something() -> None:
    assert Start(CommittedNote(FORGOTTEN)).restored.doubtful() == BOTH


@pytest.mark.parametrize(("end", "doubted"), [(KNOWN, frozenset()), (FORGOTTEN, BOTH)])
def test_of_a_log_that_was_trimmed_meanwhile_the_epochs_tell(end: EpochOffset, doubted: frozenset[Any]) -> None:
    """The image may not have the latest ones."""
    assert Start(CommittedNote(end), trimmed_to=205).restored.doubtful() == doubted


@pytest.mark.parametrize("note", [None, CommittedNote(KNOWN)])
def test_a_later_epoch_in_one_log_casts_doubt_on_all(note: CommittedNote | None) -> None:
    """The broker may have ended before it noted what it knew."""
    assert Start(note, epochs=(5, 6)).restored.doubtful() == BOTH


def test_a_broker_that_ended_meanwhile_goes_on_with_what_was_not_settled() -> None:
    """The others have leaders by now. If this one claimed them again, their new records would be lost."""
    start = Start(CommittedNote(KNOWN, frozenset({(TOPIC, 1), (TOPIC, 9)})))
    assert start.restored.doubtful() == {(TOPIC, 1)}
    start.restored.write_note()
    assert start.written == [CommittedNote(EpochOffset(9, 120), frozenset({(TOPIC, 1)}))]


def test_nothing_is_noted_before_the_metadata_were_looked_at() -> None:
    start = Start(CommittedNote(FORGOTTEN))
    start.restored.write_note()
    assert start.written == []
    start.restored.doubtful()
    start.restored.write_note()
    assert start.written == [CommittedNote(EpochOffset(9, 120), BOTH)]


def test_what_other_brokers_told_is_not_noted_as_committed_in_the_own_log() -> None:
    """There the log may have what an earlier leader wrote in vain."""
    start = Start(None, committed=100)
    start.restored.doubtful()
    start.restored.write_note()
    assert start.written == [CommittedNote(EpochOffset(9, 100))]
