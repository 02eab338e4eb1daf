"""A consumer without settings loses nothing."""

import pytest

from tests.simulation.client import defaults as stories


@pytest.mark.parametrize(
    "story",
    [
        stories.new_group,
        stories.group_whose_next_record_is_deleted,
        stories.group_beyond_the_end,
        stories.group_that_asks_for_the_end,
        stories.reader_without_a_group,
        stories.log_that_ends_with_an_aborted_and_an_open_transaction,
        stories.aborted_offsets_and_a_close,
        stories.aborted_offsets_and_a_rebalance,
        stories.automatic_commit_before_the_first_offsets,
        stories.automatic_commits_that_pass_no_record,
        stories.failure_with_records_in_a_list,
        stories.failure_of_a_group_that_began_at_the_end,
    ],
)
def test_a_consumer_loses_nothing(story):
    stories.run(story)
