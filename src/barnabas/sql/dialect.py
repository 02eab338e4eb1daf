"""The one table of what differs between standard SQL and ksqlDB's dialect.

Other code asks for a row of this table, and never for a dialect's name. A stored plan names its dialect, so what a row
means must not change.
"""

from __future__ import annotations

from typing import Final, Literal

import msgspec

DIALECT: Final = "barnabas.sql.dialect"
DialectName = Literal["standard", "ksqldb"]


class Dialect(msgspec.Struct, frozen=True):
    """The defaults are standard SQL's. ksqlDB has the opposite of each."""

    # Expressions and functions

    # Groups, joins and starts

    # Reading records

    stops_at_failures: bool = True
    """A record that cannot be read or computed stops the query. In ksqlDB it is skipped, or its value is NULL."""


STANDARD: Final = Dialect()
KSQLDB: Final = Dialect(**dict.fromkeys(Dialect.__struct_fields__, False))
DIALECTS: Final[dict[str, Dialect]] = {"standard": STANDARD, "ksqldb": KSQLDB}
