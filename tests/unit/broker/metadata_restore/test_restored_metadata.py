"""Which replicas a broker doubts when it starts: the controllers may have been restored from a backup."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.metadata.loader import MetadataLoader
from barnabas.broker.replicas.restored_metadata import RestoredMetadata
from barnabas.metadata.log_epochs import LogEpochs
from barnabas.metadata.records import FeatureLevelRecord, NoOpRecord, encode_record
from barnabas.raft.log_view import EpochOffset
from barnabas.runtime.failure import NodeFailure
from barnabas.server.quorum.commit_checkpoint import CommitCheckpoint, parse_commit_checkpoint

TOPIC = bytes(range(16))
BOTH = frozenset({(TOPIC, 0), (TOPIC, 1)})
KNOWN, FORGOTTEN = EpochOffset(7, 100), EpochOffset(7, 200)


class Start:
    """A broker with two replicas in leader epoch 5 by the metadata. `epochs`: what their logs know."""

    def __init__(
        self,
        note: CommitCheckpoint | None,
        epochs: tuple[int, int] = (5, 5),
        restored_end: int = 0,
        trimmed_to: int = 0,
    ) -> None:
        self.written: list[CommitCheckpoint] = []
        states = [SimpleNamespace(key=(TOPIC, index), topic_id=TOPIC, index=index, leader_epoch=5) for index in (0, 1)]
        topics = SimpleNamespace(hosted_by=lambda _: states, by_id={TOPIC: SimpleNamespace(name="t")})
        logs = {("t", index): SimpleNamespace(topic_id=TOPIC, latest_epoch=epoch) for index, epoch in enumerate(epochs)}
        metadata_log = SimpleNamespace(
            checkpoint_at_start=note,
            start_offset=trimmed_to,
            epochs=lambda: [(6, 90), (7, 95), (8, 110)],
            has=lambda end: end == KNOWN,
            write_commit_checkpoint=self.written.append,
        )
        parts: dict[str, Any] = dict.fromkeys(("channel", "peers", "broker_epoch", "apply", "give_up", "threads"))
        self.restored = RestoredMetadata(
            metadata_log,  # type: ignore[arg-type]
            SimpleNamespace(  # type: ignore[arg-type]
                image=SimpleNamespace(
                    topics=topics, offset=119, epoch=9, restored_end=restored_end, log_epochs=LogEpochs((1, 6), (0, 80))
                )
            ),
            SimpleNamespace(  # type: ignore[arg-type]
                config=SimpleNamespace(broker_id=1), logs=SimpleNamespace(get=lambda *key: logs.get(key))
            ),
            committed=lambda: 120,
            **parts,
        )
        self.restored.follow(
            SimpleNamespace(epoch=9, offset=119), SimpleNamespace(topics=SimpleNamespace(changes=list))
        )


@pytest.mark.parametrize("note", [None, CommitCheckpoint(KNOWN)])
def test_nothing_is_doubted_while_the_controllers_know_as_much(note: CommitCheckpoint | None) -> None:
    assert Start(note).restored.doubtful() == frozenset()


def test_everything_is_doubted_where_the_controllers_have_forgotten_something() -> None:
    assert Start(CommitCheckpoint(FORGOTTEN)).restored.doubtful() == BOTH


@pytest.mark.parametrize(("end", "doubted"), [(KNOWN, frozenset()), (FORGOTTEN, BOTH)])
def test_of_a_log_that_was_trimmed_meanwhile_the_epochs_tell(end: EpochOffset, doubted: frozenset[Any]) -> None:
    """The image may not have the latest ones."""
    assert Start(CommitCheckpoint(end), trimmed_to=205).restored.doubtful() == doubted


@pytest.mark.parametrize("note", [None, CommitCheckpoint(KNOWN)])
def test_a_later_epoch_in_one_log_casts_doubt_on_all(note: CommitCheckpoint | None) -> None:
    """The broker may have ended before it noted what it knew."""
    assert Start(note, epochs=(5, 6)).restored.doubtful() == BOTH


def test_a_broker_that_ended_meanwhile_goes_on_with_what_was_not_settled() -> None:
    """The others have leaders by now. If this one claimed them again, their new records would be lost."""
    start = Start(CommitCheckpoint(KNOWN, frozenset({(TOPIC, 1), (TOPIC, 9)})))
    assert start.restored.doubtful() == {(TOPIC, 1)}
    start.restored.write_checkpoint()
    assert start.written == [CommitCheckpoint(EpochOffset(9, 120), frozenset({(TOPIC, 1)}))]


def test_nothing_is_noted_before_the_metadata_were_looked_at() -> None:
    start = Start(CommitCheckpoint(FORGOTTEN))
    start.restored.write_checkpoint()
    assert start.written == []
    start.restored.doubtful()
    start.restored.write_checkpoint()
    assert start.written == [CommitCheckpoint(EpochOffset(9, 120), BOTH)]


@pytest.mark.parametrize(("restored_end", "doubted"), [(99, frozenset()), (100, BOTH), (110, BOTH)])
def test_a_restore_casts_doubt_once_even_if_the_broker_knew_nothing_newer(restored_end, doubted):
    assert Start(CommitCheckpoint(KNOWN), restored_end=restored_end).restored.doubtful() == doubted


def test_a_broker_that_knew_nothing_newer_remembers_that():
    note = CommitCheckpoint(KNOWN)
    for restored_end in 100, 0:
        start = Start(note, restored_end=restored_end)
        start.restored.doubtful()
        start.restored.write_checkpoint()
        note = parse_commit_checkpoint(start.written[0].encode())._replace(end=KNOWN)
        assert (note.in_doubt, note.knew_more) == (BOTH, False)


def test_a_running_broker_stops_at_a_restore_with_a_note_from_before():
    start, cache = Start(None), MetadataCache()
    start.restored.doubtful()
    cache.subscribe(start.restored.follow)
    loader = MetadataLoader(cache)
    loader.committed([batch(120, 9, FeatureLevelRecord(name="f", feature_level=1))])
    loader.committed([batch(121, 10)])
    with pytest.raises(NodeFailure, match="restored"):
        loader.committed([batch(122, 10, NoOpRecord(restored_end=121))])
    start.restored.write_checkpoint()
    assert [each.end for each in start.written] == [EpochOffset(9, 121)]


def test_a_broker_stops_if_the_controllers_have_lost_what_other_brokers_told_it():
    loader = MetadataLoader(MetadataCache())
    loader.committed([batch(0, 9), batch(1, 9)])
    loader.committed([batch(0, 9)])
    with pytest.raises(NodeFailure, match="restored"):
        loader.committed([batch(1, 10)])


def batch(offset, epoch, *records):
    return SimpleNamespace(base_offset=offset, last_offset=offset, epoch=epoch, records=map(encode_record, records))
