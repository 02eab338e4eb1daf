"""Remakes the picture of the example's hot partition: `python -m tests.support.console.demo_picture`."""

import tempfile
from pathlib import Path

from tests.support.console.chromium import Tab, chromium
from tests.support.console.screenshots import HISTORY_SECONDS, PICTURES
from tests.support.security_events import demo


def shoot(tab: Tab) -> None:
    tab.page.set_viewport_size({"width": 1280, "height": 780})
    tab.go("/topics/events")
    tab.page.wait_for_timeout(HISTORY_SECONDS * 1000)
    tab.page.screenshot(path=PICTURES / "console-demo.png", caret="initial")


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as folder,
        demo(Path(folder)) as (_, url, password),
        chromium() as browser,
        Tab(browser, url, "local", ignore_https_errors=True) as tab,
    ):
        tab.log_in("admin", password)
        shoot(tab)
