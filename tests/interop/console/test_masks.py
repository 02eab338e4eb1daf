"""A sample is produced and comes back masked, and a commit can be found."""

from __future__ import annotations

import pytest

from barnabas.client.blocking import Consumer
from barnabas.operations.records.mask_rules import MASK
from tests.support.console.chromium import Tab
from tests.support.console.records import ORDER, new_topic, patient, register, write
from tests.support.console.running import running_console

pytestmark = pytest.mark.usefixtures(patient.__name__)


@pytest.mark.costly
@pytest.mark.turns("site")
def test_a_sample_is_written_and_shown_masked(site, chromium):
    topic = new_topic(site.bootstrap, name="paid")
    register(site.registry, f"{topic}-key", '"string"')
    register(site.registry, f"{topic}-value", ORDER)
    settings = {"registry": site.registry, "masked_fields": (f"{topic}:note",)}
    with running_console(site.bootstrap, **settings) as url, Tab(chromium, url) as tab:
        tab.go(f"/do/record-produce?topic={topic}")
        tab.check("produce-sample")
        for button in ("#preview", "main button.primary"):
            with tab.page.expect_navigation():
                tab.page.click(button)
        assert MASK in tab.page.inner_text("#rows")
        tab.check("masked-records")
        tab.go(f"/topics/{topic}/records/0/0")
        assert f'"note": "{MASK}"' in tab.page.inner_text("main")
        tab.check("masked-record")


@pytest.mark.turns("site")
def test_a_commit_is_found(site, tab):
    topic = new_topic(site.bootstrap)
    write(site.bootstrap, topic, ["a"])
    with Consumer(site.bootstrap, group=topic) as consumer:
        consumer.commit({(topic, 0): 1})
    tab.go(f"/topics/__consumer_offsets/records?text={topic}")
    assert all(word in tab.page.text_content("#rows") for word in ("OffsetCommit", "commit_timestamp"))
    tab.check("consumer-offsets")
