"""A tiered topic survives rival leaders, and the loss of its only replica, of its controllers and of its cluster."""

import pytest

from tests.simulation.scripted.tiers import disasters, power, rivals, shuffled

SCRIPTS = (
    disasters.lose_only_replica,
    disasters.restore_controllers,
    disasters.restore_into_empty_cluster,
    rivals.wake_old_leader,
    rivals.elect_uncleanly_and_back,
    rivals.clean_up,
    shuffled.lead_in_any_order,
    power.cut_power_at_every_change,
    power.delete_topic_in_the_dark,
)


@pytest.mark.costly
@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.__name__)
def test_the_bucket_keeps_the_records(script):
    disasters.run(1, script)


@pytest.mark.costly
def test_a_run_with_a_bucket_is_the_same_each_time():
    digests = set()

    async def script(archive):
        await rivals.clean_up(archive)
        digests.add(archive.cluster.trace.digest)

    for _ in range(2):
        disasters.run(2, script)
    assert len(digests) == 1
