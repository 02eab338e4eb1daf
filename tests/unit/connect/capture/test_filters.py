"""Which filters count as plain comparisons."""

import pytest

from barnabas.connect.connectors.capture.incremental.filters import plain
from barnabas.connect.connectors.capture.incremental.state import Refused

VISIBLE = {"id": "[id]", "Note": "[Note]"}


def test_each_name_becomes_a_quoted_column():
    form = "({} between -1 AND 2.5 or not({} IS NOT NULL)) AND {} not in ('it''s', 'id = 1') AND {}<>true"
    assert plain(form.format("ID", "note", '"Note"', "`id`"), VISIBLE) == form.format(
        "[id]", "[Note]", "[Note]", "[id]"
    )


@pytest.mark.parametrize(
    "condition",
    [
        *("secret = 1", "id = secret", "id = 1 OR secret = 1", "t.id = 1", "id(1) = 1", "id IN (SELECT 1)"),
        *("id = 1 UNION SELECT 1", "id = 'a'::t", "id = 1or id = 2", "id = 1 AND", "id = 1 id = 2", r"id = '\'"),
    ],
)
def test_anything_else_is_refused(condition):
    with pytest.raises(Refused, match=r"signal\.filters\.trusted"):
        plain(condition, VISIBLE)
