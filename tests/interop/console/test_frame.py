"""The frame in a real browser: the way of an action by keyboard, a live job, the theme."""

from __future__ import annotations

import pytest

from tests.support.console.chromium import Tab
from tests.support.console.running import running_console
from tests.support.console.sample_area import sample_area


@pytest.mark.costly
def test_an_action_by_keyboard_a_live_job_and_the_theme(chromium):
    done = []
    with running_console("127.0.0.1:1", areas=[sample_area(done)]) as url, Tab(chromium, url) as tab:
        page = tab.page
        tab.go("/do/remove")
        tab.check("frame-form")
        for field in ("name", "_confirm"):
            page.fill(f"[name={field}]", "orders")
            if field == "_confirm":
                tab.check("frame-preview")
            with page.expect_navigation():
                page.keyboard.press("Enter")
        assert done == ["orders 1"]
        assert "barnabas topic delete" in page.inner_text("#outcome")

        tab.go("/do/wait")
        tab.submit()
        tab.check("frame-job")
        page.request.post(page.url, form={"_token": page.get_attribute("[name=form-token]", "content")})
        page.wait_for_selector("[data-state=stopped]")

        page.click("[data-theme-switch]")
        page.reload()
        assert page.get_attribute("html", "data-theme") == "dark"
        tab.check()
