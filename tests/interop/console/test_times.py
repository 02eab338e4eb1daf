"""Times in a browser in Berlin, in the night when the clocks there go back from 03:00 to 02:00."""

import pytest

from barnabas import testing
from tests.support.console.chromium import Tab
from tests.support.console.records import new_topic, patient, write  # noqa: F401
from tests.support.console.running import running_console

ONE_O_CLOCK = 1_761_433_200_000
"""2025-10-26 01:00 +02:00"""


@pytest.mark.usefixtures("patient")
def test_a_time_means_the_same_wherever_it_is_shown_typed_or_shared(chromium):
    with (
        testing.embedded() as bootstrap,
        running_console(bootstrap) as url,
        Tab(chromium, url, tells_zone=True) as tab,
        Tab(chromium, url, timezone_id="America/New_York") as friend,
    ):
        page, topic = tab.page, new_topic(bootstrap)
        write(bootstrap, topic, [{"value": f"v{n}", "timestamp": ONE_O_CLOCK + n * 1_800_000 + 7} for n in range(8)])
        records = f"/topics/{topic}/records?from=oldest"

        def click(selector):
            with page.expect_navigation():
                page.click(selector)

        def times(of=tab):
            return of.page.locator("#rows time").all_inner_texts()

        page.goto(url + tab.base + records, wait_until="commit")
        page.locator("#zone", has_text="Europe/Berlin").wait_for()
        page.wait_for_load_state()
        shown = times()
        assert (shown[3], shown[5]) == ("2025-10-26 02:30:00.007 +02:00", "2025-10-26 02:30:00.007 +01:00")

        page.select_option("#field-from", "time")
        page.fill("#field-at", "2025-10-26 03:00")
        click("#show")
        assert times() == shown[6:]
        friend.go(page.url.removeprefix(url))
        assert times(friend) == ["2025-10-25 22:00:00.007 -04:00", "2025-10-25 22:30:00.007 -04:00"]
        assert friend.page.input_value("#field-at") == "2025-10-25 22:00:00.000 -04:00"

        tab.go(f"/do/topic-trim?topic={topic}&before=time")
        assert "Europe/Berlin" in tab.text
        page.fill("#field-value", "2025-10-26 02:30")
        click("#preview")
        assert "occurs twice in Europe/Berlin; add +02:00 or +01:00" in tab.text
        page.fill("#field-value", "2025-10-26 01:30")
        click("#preview")
        assert "--to-datetime 2025-10-26T01:30:00.000+02:00" in tab.text
        click("button[form=edit]")
        page.fill("#field-value", shown[5])
        click("#preview")
        assert page.locator("tbody td").all_inner_texts() == [f"{topic}-0", "5", shown[5], "none", "v5"]
        tab.check("topic-trim")
        tab.submit(topic)
        tab.go(records)
        assert times() == shown[5:]

        click("#zone")
        page.select_option("#field-zone", "UTC")
        click("#switch")
        assert (page.inner_text("#zone"), times()[0]) == ("UTC", "2025-10-26 01:30:00.007 UTC")
