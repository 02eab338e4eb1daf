"""Remakes the pictures of the demo: `python -m tests.support.console.demo_picture [DIRECTORY]`.

With a directory, it also saves every page there: light, dark, and on a phone.
"""

import re
import sys
import tempfile
from pathlib import Path

from tests.support.console.chromium import Tab, chromium
from tests.support.console.crawl import crawl
from tests.support.console.screenshots import HISTORY_SECONDS, PICTURES
from tests.support.security_events import demo


def shoot(tab: Tab, everything: Path | None) -> None:
    tab.page.wait_for_timeout(HISTORY_SECONDS * 1000)
    for name, path, width, height in ("demo", "/topics/events", 1280, 780), ("flow", "/flow", 1366, 1000):
        tab.page.set_viewport_size({"width": width, "height": height})
        tab.go(path)
        tab.page.screenshot(path=PICTURES / f"console-{name}.png", caret="initial")
    for kind, _ in crawl(tab, "events") if everything else ():
        tab.shoot(everything, re.sub(r"\W+", "-", re.sub(r":\w+", "", kind)).strip("-") or "overview")


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as folder,
        demo(Path(folder)) as (_, url, password),
        chromium() as browser,
        Tab(browser, url, "local", ignore_https_errors=True) as tab,
    ):
        tab.log_in("admin", password)
        shoot(tab, Path(sys.argv[1]) if sys.argv[1:] else None)
