"""Which chunks a scheduled run verifies."""

from barnabas.backup.saving.points import due_for_check

CHUNK = 8 << 20


def test_a_weeks_runs_verify_each_chunk_although_the_backup_grows():
    sizes = {f"chunks/t/0/{number}.log": CHUNK for number in range(100)}
    unverified = set(sizes)
    for run in range(1000, 1168):
        unverified.difference_update(due_for_check(sizes, run, 168))
        sizes |= {f"chunks/t/1/{run}-{number}.log": CHUNK for number in range(5)}
    assert unverified == set()


def test_a_run_reads_a_small_share_of_a_large_backup_and_all_of_a_small_one():
    sizes = {f"chunks/t/0/{number}.log": CHUNK for number in range(12_800)}
    assert {50 < len(due_for_check(sizes, run, 168)) < 200 for run in range(10)} == {True}
    assert due_for_check({"a": CHUNK, "b": 1}, 7, 168) == ["a", "b"]
