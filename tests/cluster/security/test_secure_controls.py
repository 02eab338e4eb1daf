"""The test controls of a secure cluster need the first user's password."""

from __future__ import annotations

import pytest

from barnabas.local.test_controls_client import OrderRefused, order
from barnabas.testing import kafka


def test_the_controls_need_the_password():
    with kafka(secure=True) as running:
        for password in (None, "", "wrong"):
            with pytest.raises(OrderRefused, match="the password is missing or wrong"):
                order([*running._own._controls.values()], "heal", password=password)
        running.heal()
