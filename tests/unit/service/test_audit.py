"""What the audit log says about a change that does not succeed."""

import pytest
import trio

from barnabas.service.access.audit import audit
from barnabas.service.access.permissions import AccessError
from tests.support.logs import capture_logs


async def test_the_attempt_is_logged_before_the_change(autojump_clock):
    with capture_logs() as lines, trio.move_on_after(1), audit("sql", "anna", "Drop"):
        assert [each["outcome"] for each in lines] == ["attempted"]
        await trio.sleep_forever()
    assert lines[1]["outcome"] == "interrupted"


def test_a_failure_is_logged_without_its_text():
    with capture_logs() as lines, pytest.raises(AccessError), audit("sql", "anna", "Drop"):
        raise AccessError(403, "hush")
    assert (lines[1]["outcome"], lines[1]["status"]) == ("failed", 403)
    assert "hush" not in repr(lines)
