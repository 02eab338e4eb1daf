"""The table behind a materialized view has a deduplication window of its own."""

import pytest

from tests.support.logs import capture_logs

pytestmark = pytest.mark.costly

TABLE = "(n Int8) ENGINE = MergeTree ORDER BY n SETTINGS non_replicated_deduplication_window = 100"


@pytest.mark.parametrize("has_view", [False, True])
def test_a_table_with_a_view_gets_a_warning(db, has_view):
    db.sql(f"CREATE TABLE $.t {TABLE}")
    if has_view:
        db.sql("CREATE MATERIALIZED VIEW $.sums ENGINE = SummingMergeTree ORDER BY tuple() AS SELECT n FROM $.t")
    with capture_logs(every_thread=True) as logs, db.driver() as driver:
        driver.send("t", [{"n": 1}])
        driver.flush()
    assert [each["views"] for each in logs if "views" in each] == [["sums"]] * has_view
