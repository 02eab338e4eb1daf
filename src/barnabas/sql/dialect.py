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

    propagates_nulls: bool = True
    """A test of NULL is NULL, and so is `+` with a NULL string. In ksqlDB the test is false, and a lambda fails."""
    has_standard_values: bool = True
    """Casts round, doubles fail where they have no result, NaN is the largest number, and bytes have no sign. In ksqlDB
    all that is as in Java."""
    has_standard_functions: bool = True
    """Where a function has two sets of signatures, a call gets those that follow PostgreSQL. A limit fails, and never
    cuts."""

    # Groups, joins and starts

    has_standard_keys: bool = True
    """NULL is a group, which a table's key can hold and no join matches, and -0.0 is the key 0.0. ksqlDB skips a row
    whose group is NULL."""
    drops_empty_groups: bool = True
    """A group of a table goes with its last row. In ksqlDB it keeps a result, such as 0."""
    has_standard_outer_joins: bool = True
    """A row is unmatched only when no partner can still come, and its partner's key column is then NULL. Without a
    GRACE PERIOD, ksqlDB reports it at once."""
    waits_for_disorder: bool = True
    """A final result without a GRACE PERIOD waits a minute. For a short window, ksqlDB's dialect hardly waits."""
    reads_null_values: bool = True
    """A stream's record without a value is a row of NULLs. In ksqlDB it is no row."""
    keeps_nulls_in_protobuf: bool = True
    """A query's result has optional fields. ksqlDB writes NULL as 0, false or an empty string."""

    # Reading records

    stops_at_failures: bool = True
    """A record that cannot be read or computed stops the query. In ksqlDB it is skipped, or its value is NULL."""
    reads_exactly: bool = True
    """A value that its column cannot hold is an error, and "" among numbers is NULL. ksqlDB cuts 19.99 to 19."""
    guesses_safely: bool = True
    """A guessed column changes and hides no value, and a pull query guesses from all that it reads."""
    starts_at_earliest: bool = True
    """A new persistent query reads its topics from the start. In ksqlDB it begins at their end."""


STANDARD: Final = Dialect()
KSQLDB: Final = Dialect(**dict.fromkeys(Dialect.__struct_fields__, False))
DIALECTS: Final[dict[str, Dialect]] = {"standard": STANDARD, "ksqldb": KSQLDB}
