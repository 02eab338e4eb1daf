"""Plans INSERT VALUES."""

from __future__ import annotations

from barnabas.sql.catalog import Catalog
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.expressions import constant_value
from barnabas.sql.language.statements import InsertValues
from barnabas.sql.planning.names import find_source, with_plain_casts
from barnabas.sql.planning.outcomes import NewRow
from barnabas.sql.planning.persistent import check_writable
from barnabas.sql.types import BIGINT


def insert_values(statement: InsertValues, catalog: Catalog, dialect: Dialect) -> NewRow:
    target = find_source(statement.target, catalog)
    check_writable(target)
    if target.window:
        raise SqlError(f"The keys of the {target} have windows, which INSERT VALUES cannot give.")
    types = {field.name: field.type for field in (*target.key_columns, *target.value_columns)}
    headers = [column.name for column in target.columns if column.name not in types]
    names = statement.columns or (*types, *headers)
    types["ROWTIME"] = BIGINT
    for number, name in enumerate(names):
        if name in (*headers, "ROWPARTITION", "ROWOFFSET"):
            raise SqlError(f"INSERT cannot set the column {name}. List the columns that it sets.")
        if name not in types:
            raise SqlError(f"The {target} has no column {name}.{did_you_mean(name, types)}")
        if name in names[:number]:
            raise SqlError(f"INSERT lists the column {name} twice.")
    if len(names) != len(statement.values):
        raise SqlError(f"INSERT needs a value for each of {', '.join(names)}, but has {len(statement.values)}.")
    row = {}
    for name, expression in zip(names, statement.values, strict=True):
        try:
            row[name] = constant_value(with_plain_casts(expression, catalog), types[name], dialect)
        except SqlError as error:
            raise SqlError(f"The value of {name} is wrong. {error.message}", expression.position) from None
    if target.kind == "TABLE":
        for key in target.key_columns:
            if row.get(key.name) is None:
                raise SqlError(f"The {target} needs a value for its PRIMARY KEY column {key.name}.")
    if (row.get("ROWTIME") or 0) < 0:
        raise SqlError("ROWTIME cannot be negative.")
    key_values = tuple(row.get(key.name) for key in target.key_columns)
    value = tuple(row.get(column.name) for column in target.value_columns)
    return NewRow(target, None if key_values in ((), (None,)) else key_values, value, dialect, row.get("ROWTIME"))
