"""An array that an update did not touch has a placeholder that the sinks know."""

import pytest

from barnabas.connect.connectors.placeholders import forms_of
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.postgres.types.codec import ColumnType
from barnabas.connect.connectors.postgres.types.mapping import codec_for
from barnabas.connect.connectors.postgres.types.stand_ins import unavailable_value

SETTINGS = {"topic.prefix": "shop", "database.hostname": "127.0.0.1", "database.user": "u", "database.dbname": "d"}


@pytest.mark.parametrize(
    ("item", "text"),
    [
        (ColumnType("bool"), "{f,t}"),
        (ColumnType("numeric"), "{95,95}"),
        (ColumnType("numeric", (3 << 16 | 2) + 4), "{0.00,1.00}"),
        (ColumnType("money", 2), "{$0.00,$1.00}"),
    ],
)
def test_the_placeholder_is_a_value_of_the_columns_type(item, text):
    kind, settings = ColumnType("array", item=item), PostgresSettings.parse(SETTINGS)
    codec = codec_for(kind, settings)
    value = unavailable_value(settings.placeholder, kind, codec.schema)
    assert value in forms_of(settings.unavailable_value_placeholder)
    assert repr(value[:2]) == repr(codec.parse(text))
