"""The flow of the demo, on a laptop's screen."""

import pytest

from tests.support.console.chromium import Tab
from tests.support.security_events import demo
from tests.support.waiting import eventually

KINDS = {"source", "application", "query", "queue", "sink"}
OVERFLOWING = """[...document.querySelectorAll('.flow-box text')]
    .filter((text) => text.getBBox().width > text.parentNode.querySelector('rect').getBBox().width)
    .map((text) => text.textContent)"""


@pytest.mark.costly
def test_the_whole_pipeline_fits_1366_pixels(chromium, tmp_path):
    screen = {"width": 1366, "height": 768}
    with (
        demo(tmp_path, "--rate=5", brokers=1) as (_, url, password),
        Tab(chromium, url, "local", ignore_https_errors=True, viewport=screen) as tab,
    ):
        tab.log_in("admin", password)

        def is_whole():
            tab.go("/flow")
            return {hint.split()[0] for hint in tab.page.locator(".flow-hint").all_text_contents()} >= KINDS

        eventually(is_whole, "the flow has every kind of program", pause=2)
        lines = {tuple(row.split("\t")[:2]) for row in tab.page.locator("tbody tr").all_inner_texts()}
        tab.check("flow-of-the-demo")
        assert {("sshd source", "raw.sshd"), ("events", "archive sink"), ("alerts", "responders")} <= lines
        assert tab.page.locator(".flow-drawing").evaluate("(it) => it.scrollWidth <= it.clientWidth")
        assert tab.page.evaluate(OVERFLOWING) == []
