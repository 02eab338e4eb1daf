"""Bugs of the journal: records count too early, or a replay undoes what came later."""

from functools import partial

from barnabas.broker.background import EventLoopBackground
from barnabas.broker.log_dirs.lost_ends import LostEnds
from barnabas.broker.logs.flusher import LogFlusher
from barnabas.broker.logs.journal_writer import JournalWriter
from barnabas.broker.replication.replica_fetcher_task import LeaderFetcher
from barnabas.storage.disk import journal, journal_replay, log_directory
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.journal import Journal
from barnabas.storage.log.journal_share import JournalShare
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing, wrapped
from tests.simulation.scripted.durability import one_journal, story

_LOST, _UNDONE = "lacks the promised", "the replay changes"


def _run(*events, nodes=1, journal_bytes=240_000):
    return partial(story.run_seed, events=events, nodes=nodes, directories=1, journal_bytes=journal_bytes)


_ONE_NODE = _run(story.power_cut, story.power_cut)
_TURNS = _run(story.power_cut, story.power_cut, journal_bytes=6000)
_FAILED_SYNCS = _run(story.failed_sync, story.failed_sync)
_THREE_NODES = _run(story.truncation, nodes=3)


def _bug(name, patch, promise, alone=_ONE_NODE):
    return Mutant(f"journal: {name}", (patch,), 1, promise=promise, alone=alone, in_ci=True)


def _count_at_once(original, writer):
    original(writer)
    writer._count(dict(writer._writing))


def _journal_while_held(original, flusher, partition):
    log = partition.log
    if partition in flusher._held and max(log.share.begins, log.durable_offset) < log.log_end_offset:
        flusher._writer_of(log.share.journal).add(partition)
    original(flusher, partition)


def _sync_again(original, own):
    try:
        original(own)
    except StorageError:
        own._file.fdatasync()


def _work_on_the_loop(work, then, _):
    work()
    then()


def _marker_that_stays(original, *given):
    return original(*given).removesuffix(".tmp")


MUTANTS = (
    _bug("records count before the sync", wrapped(JournalWriter, "_write", _count_at_once), _LOST),
    _bug("a follower fetches before the sync", Patch(LeaderFetcher, "_unsynced", lambda _: []), _LOST, _THREE_NODES),
    _bug("the replay writes nothing", Patch(journal_replay, "_write_again", nothing), _LOST),
    _bug("the replay does not sync what it has written", Patch(journal_replay, "sync_segments", nothing), _LOST),
    _bug("a part is reused before its segments are synced", Patch(Journal, "sync_left_part", nothing), _LOST, _TURNS),
    _bug(
        "entries count before the flush that they depend on",
        Patch(JournalShare, "durable_offset", lambda share, recovery_point: max(share._written, recovery_point)),
        "the acknowledged records that are lost",
        one_journal.a_record_follows_a_large_one,
    ),
    _bug(
        "entries count during the last step of a move",
        wrapped(LogFlusher, "make_durable", _journal_while_held),
        "the acknowledged records that are lost",
        one_journal.a_record_arrives_during_a_move,
    ),
    _bug(
        "a failed sync is tried again",
        wrapped(Journal, "write", _sync_again),
        f"{_LOST}|takes its journal for corrupt|a loss is reported",
        _FAILED_SYNCS,
    ),
    _bug("a truncation keeps the marker", Patch(JournalShare, "release", nothing), _UNDONE, _THREE_NODES),
    _bug("a complete segment keeps its marker", Patch(JournalShare, "flushed", nothing), f"{_UNDONE} .*compacted"),
    _bug(
        "the replay ignores the markers",
        Patch(journal_replay, "_counts", lambda disk, marker: disk.exists(journal.segment_of(marker))),
        _UNDONE,
    ),
    _bug(
        "a topic that is created again gets the markers of the one before",
        Patch(Journal, "new_marker", lambda _, segment_name, __: journal.marker_of(segment_name, 0)),
        f"{_UNDONE} .*again",
        _run(story.power_cut, story.slow_disk, story.power_cut),
    ),
    _bug(
        "its sync blocks the event loop",
        Patch(EventLoopBackground, "own_thread", lambda *_: _work_on_the_loop),
        "syncs journal.* on its event loop",
    ),
    _bug(
        "each power cut is a possible loss",
        Patch(LostEnds, "_may_be_torn", always),
        "a loss is reported|an application must restart",
    ),
    _bug(
        "a broker forgets that it had caching when the power went",
        Patch(LostEnds, "_has_stopped_caching", lambda *_: False),
        "whether the loss of cached records is reported",
        one_journal.caching_ends_with_a_power_cut,
    ),
    _bug(
        "corruption passes for a torn end",
        wrapped(log_directory, "replay_journal", lambda original, disk: original(disk) or True),
        "whether a corrupt journal is reported",
        one_journal.a_corrupt_block,
    ),
    _bug(
        "a clean stop leaves it",
        wrapped(Journal, "close", lambda original, own, **_: original(own, is_clean=False)),
        "what a clean stop leaves",
        one_journal.a_rest_and_a_clean_stop,
    ),
    _bug(
        "the previous release keeps the markers",
        wrapped(journal, "marker_of", _marker_that_stays),
        "the records that the previous release had",
        one_journal.a_rollback_after_a_crash,
    ),
)
