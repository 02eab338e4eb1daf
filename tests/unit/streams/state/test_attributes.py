"""A store keeps only fields, and says so."""

from dataclasses import dataclass
from functools import cached_property
from unittest import mock

import pydantic

from barnabas.streams.serdes import classes


def test_each_attribute_that_is_no_field_is_named_once():
    @dataclass
    class Basket:
        cents: int
        visits = 0

        @cached_property
        def euros(self):
            return self.cents / 100

    class Model(pydantic.BaseModel):
        _seen: int = 0

    basket = Basket(100)
    basket.visits += basket.euros
    with mock.patch.object(classes.log, "warning") as warning:
        for value in Basket(1), basket, basket, Model():
            classes.shape_of(type(value)).take_apart(value)
    assert [call.args[1:] for call in warning.mock_calls] == [("Basket", "visits"), ("Model", "_seen")]
