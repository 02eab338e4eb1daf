"""SHOW FUNCTIONS and DESCRIBE FUNCTION."""

from __future__ import annotations

from barnabas.sql.dialect import Dialect
from barnabas.sql.engine.results import Entity, entity
from barnabas.sql.functions import all_functions, find_function


def show() -> Entity:
    listed = [{"name": each.name, "type": each.kind.upper(), "category": each.category} for each in all_functions()]
    return entity("function_names", functions=listed)


def describe(name: str, dialect: Dialect) -> Entity:
    function = find_function(name, dialect)
    variants = [
        {
            "arguments": [
                {
                    "name": each.name,
                    "type": str(each.type),
                    "description": "optional" if each.optional else "",
                    "isVariadic": each.variadic,
                }
                for each in signature.parameters
            ],
            "returnType": str(signature.returns),
            "description": signature.description,
        }
        for signature in function.signatures
    ]
    return entity(
        "describe_function",
        name=function.name,
        type=function.kind.upper(),
        description=function.description,
        author="",
        version="",
        path=function.origin,
        functions=variants,
    )
