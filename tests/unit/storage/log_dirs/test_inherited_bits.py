"""A bit flips in a log directory that the previous release wrote, before this release first opens it."""

from functools import partial

import pytest

from barnabas.storage.disk.disk import StorageError
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory, before
from tests.unit.storage.log_dirs.test_flipped_bits import KEY, REFUSED, after_flips, answers, start, written

WITHOUT_WITNESS = {(0, 81), (0, 243), (29, 0), (29, 81)}
"""The segment and position of the batches beside a gap that no index names."""


def inherited(*script, **more):
    try:
        return written(*script, module=partial(before, PREVIOUS_COMMIT), **more)
    except NoHistory as error:
        pytest.skip(str(error))


def left_behind(moment, *script, **more):
    platter, logs = inherited(*script, **more)
    if moment == "stopped":
        logs.close(1, {KEY: logs.get(*KEY).log_end_offset}, 0)
    logs.directories[0].disk.die()
    return platter, {path: inode.data for path, inode in platter.files()}


@pytest.fixture(scope="module")
def outcome():
    healthy = written()[1].get(*KEY)
    lasts = [batch.last_offset for batch in healthy.read_batches(1)]
    expected = list(answers(healthy, lasts))

    def outcome(platter):
        logs = start(platter)
        try:
            logs.use(log := logs.get(*KEY))
            found = list(answers(log, lasts))
        except StorageError:
            return REFUSED
        finally:
            logs.directories[0].disk.die()
        pairs = zip(found, expected, strict=True)
        if log.log_start_offset == 1 and all(it in (REFUSED, right[: max(len(it), 1)]) for it, right in pairs):
            return REFUSED if REFUSED in found else "right"
        return "warned" if log.recovery_notes or logs.directories[0].notes else "wrong"

    return outcome


@pytest.mark.parametrize("step", [211, pytest.param(1, marks=pytest.mark.proof)])
@pytest.mark.parametrize("moment", ["stopped", "killed"])
def test_only_an_offset_without_a_witness_changes_unnoticed(outcome, moment, step):
    assert outcome(left_behind(moment)[0]) == "right"
    flips = after_flips(moment, step, inherited)
    wrong = {(path, bit // 8) for path, bit, platter, _ in flips if outcome(platter) == "wrong"}
    assert wrong <= {(f"t-0/{base:020d}.log", position + 7) for base, position in WITHOUT_WITNESS}


@pytest.mark.parametrize("moment", ["stopped", "killed"])
@pytest.mark.parametrize(("base", "position"), [(0, 162), (0, 324), (29, 162)])
def test_the_index_shows_that_a_batch_has_moved_within_a_gap(outcome, moment, base, position):
    for bit in range(4):
        platter, files = left_behind(moment)
        files[f"t-0/{base:020d}.log"][position + 7] ^= 1 << bit
        assert [outcome(platter), outcome(platter)] == [REFUSED] * 2, bit


@pytest.mark.parametrize("moment", ["stopped", "killed"])
def test_the_time_index_clears_a_batch_that_a_damaged_index_blames(outcome, moment):
    platter, files = left_behind(moment)
    files[f"t-0/{0:020d}.index"][3] ^= 2
    assert outcome(platter) == "right"


@pytest.mark.parametrize("moment", ["stopped", "killed"])
def test_two_healthy_directories_can_differ_in_one_bit(moment):
    """So a broker that refused either as the damaged form of the other would refuse healthy data."""
    _, one = left_behind(moment, "uurrur|!u", times=[0, 1, 1, 1, 2, 3, 4, 5, 6])
    _, other = left_behind(moment, "urruur|!u", times=[0, 1, 1, 1, 2, 3, 4, 5, 6])
    one[f"t-0/{0:020d}.log"][81 + 7] ^= 4
    assert one == other
