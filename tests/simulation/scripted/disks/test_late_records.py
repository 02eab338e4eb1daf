"""Retention counts from the append, if the records' timestamps were old by then."""

import pytest

from tests.simulation.scripted.disks import late_records


@pytest.mark.parametrize(
    "name",
    [
        "nothing_happens",
        "a_restart",
        "power_cuts_after_more_records",
        "a_reassignment",
        "a_move_between_directories",
        "a_follower_whose_clock_is_ahead",
        "compaction",
        "timestamps_that_stand_still",
        "only_the_bucket_has_them",
        "a_clock_that_is_a_year_ahead_for_a_moment",
    ],
)
def test_late_records_stay_for_the_retention(name):
    getattr(late_records, name)(1)


def test_with_kafkas_defaults_only_the_timestamps_count():
    @late_records.story(replicas=2, settings={"barnabas.kafka.defaults": True})
    async def run(site):
        await site.go_to(0)
        assert site.starts == {3}

    run(1)


def test_only_segments_with_late_records_have_a_file_and_it_goes_with_them():
    def files(log):
        return [each.name for each in log.disk.scan(log.directory) if each.name.startswith("appended-")]

    @late_records.story(late_records.COMPACTED)
    async def run(site):
        for hour in (2, 4, 6):
            await site.go_to(hour)
            await site.load()
        await site.go_to(7)
        assert len(files(site.log)) == len(site.log.segments) == 2
        await site.go_to(31)
        await site.load(timestamp=late_records.START_MS + 31 * late_records.HOUR_MS)
        assert (site.starts, files(site.log)) == ({12}, [])

    run(1)
