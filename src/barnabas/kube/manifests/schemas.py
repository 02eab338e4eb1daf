"""The schema of a Struct, in the subset of OpenAPI that Kubernetes calls structural.

Such a schema has no references, and gives each field one type. It has no defaults here: the server would store them in
each resource, and the operator could no longer tell what the user wrote.
"""

import inspect
from collections.abc import Sequence
from typing import Any, Final

import msgspec.inspect as types

from barnabas.kube.api.objects import Object

_ANYTHING: Final = {"x-kubernetes-preserve-unknown-fields": True}


def schema_of(struct: Any) -> Object:
    return _schema(types.type_info(struct))


def _schema(type: types.Type) -> Object:
    match type:
        case types.Metadata():
            return _schema(type.type) | (type.extra_json_schema or {})
        case types.AnyType():
            return dict(_ANYTHING)
        case types.BoolType():
            return {"type": "boolean"}
        case types.IntType() | types.FloatType():
            return _number(type)
        case types.StrType():
            return _given(type="string", minLength=type.min_length, maxLength=type.max_length, pattern=type.pattern)
        case types.LiteralType():
            return _choice(type.values)
        case types.EnumType():
            return _choice([member.value for member in type.cls])
        case types.CollectionType():
            items = _schema(type.item_type)
            return _given(type="array", items=items, minItems=type.min_length, maxItems=type.max_length)
        case types.DictType():
            values = _schema(type.value_type)
            return {"type": "object", **(values if values == _ANYTHING else {"additionalProperties": values})}
        case types.StructType():
            return _struct(type)
        case types.UnionType():
            return _either([_schema(each) for each in type.types if not isinstance(each, types.NoneType)])
    raise TypeError(f"a resource cannot have a field of {type}")


def _given(**fields: object) -> Object:
    return {name: value for name, value in fields.items() if value is not None}


def _choice(values: Sequence[object]) -> Object:
    return {"type": {str: "string", int: "integer", bool: "boolean"}[type(values[0])], "enum": list(values)}


def _number(type: types.IntType | types.FloatType) -> Object:
    schema = _given(type="integer" if isinstance(type, types.IntType) else "number", minimum=type.ge, maximum=type.le)
    if type.gt is not None:
        schema |= {"minimum": type.gt, "exclusiveMinimum": True}
    if type.lt is not None:
        schema |= {"maximum": type.lt, "exclusiveMaximum": True}
    return schema


def _struct(type: types.StructType) -> Object:
    properties = {field.encode_name: _schema(field.type) for field in type.fields}
    required = [field.encode_name for field in type.fields if field.required]
    if type.tag_field is not None:
        properties[type.tag_field] = _choice([type.tag])
        required.append(type.tag_field)
    description = inspect.cleandoc(type.cls.__doc__ or "") or None
    return _given(type="object", description=description, properties=properties, required=required or None)


def _either(schemas: Sequence[Object]) -> Object:
    """A schema that allows all that one of these allows. The operator checks the rest when it reads the resource."""
    first, kinds = schemas[0], {schema.get("type") for schema in schemas}
    if all(schema == first for schema in schemas):
        return first
    if kinds == {"integer", "string"}:
        return {"x-kubernetes-int-or-string": True}
    if kinds == {"integer", "number"}:
        return {"type": "number"}
    if all("properties" in schema for schema in schemas):
        fields = [schema["properties"] for schema in schemas]
        names = dict.fromkeys(name for each in fields for name in each)
        return _given(
            type="object",
            properties={name: _either([each[name] for each in fields if name in each]) for name in names},
            required=[name for name in names if all(name in each.get("required", ()) for each in schemas)] or None,
        )
    if len(kinds) == 1 and all("enum" in schema for schema in schemas):
        return _choice(list(dict.fromkeys(value for schema in schemas for value in schema["enum"])))
    return dict(_ANYTHING)
