"""Release 0.3 drops the fields of an offset that it does not know."""

import pytest

from barnabas.connect.api import PRIVATE, Offsets
from tests.support.connect.debezium.in_a_driver import Watcher
from tests.support.connect.debezium.signals import LATER, ask, finish
from tests.support.releases.previous_release import THIRD_COMMIT, NoHistory, before


def test_the_third_release_refuses_an_offset_until_its_incremental_snapshot_has_ended(postgres):
    try:
        parse = before(THIRD_COMMIT, "connect.connectors.postgres.position").Position.from_offset
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 40)")
    offsets = Offsets()

    def stored():
        return next(offset for partition, offset in offsets if PRIVATE not in partition)

    with Watcher(postgres, LATER, offsets=offsets) as watcher:
        signal = ask(watcher)
        with pytest.raises(ValueError, match="an incremental snapshot is unfinished"):
            parse(stored())
        watcher.restart()
        finish(watcher, signal)
        assert parse(stored()).snapshot is None
