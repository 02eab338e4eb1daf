"""A plugin that makes mypy report the mistakes with `msgspec.Struct` that would otherwise show only at run time.

mypy takes a Struct for a dataclass, but the functions of `dataclasses` do not. And mypy checks the names that
`dataclasses.replace` gets, but not those that `msgspec.structs.replace` gets.
"""

from functools import partial

from mypy.plugin import Plugin
from mypy.types import CallableType, Instance, TypeType, TypeVarType, UnionType, get_proper_type

STRUCT = "msgspec.Struct"
ONLY_FOR_DATACLASSES = {f"dataclasses.{name}" for name in ("asdict", "astuple", "fields", "is_dataclass", "replace")}


def structs_in(type_):
    """The Struct classes that a value of this type may be, or be an instance of."""
    match get_proper_type(type_):
        case Instance(type=info) if info.has_base(STRUCT):
            yield info
        case UnionType(items=items):
            for item in items:
                yield from structs_in(item)
        case TypeType(item=inner) | TypeVarType(upper_bound=inner):
            yield from structs_in(inner)
        case CallableType() as constructor if constructor.is_type_obj():
            yield from structs_in(constructor.ret_type)


def refuse_structs(function, call):
    for argument in call.arg_types[0]:
        for struct in structs_in(argument):
            call.api.fail(f"{function} does not know the Struct {struct.name}: use msgspec.structs", call.context)
    return call.default_return_type


def refuse_field_in_struct(call):
    owner = call.api.scope.active_class()
    if owner is not None and owner.has_base(STRUCT):
        call.api.fail(f"dataclasses.field does not know the Struct {owner.name}: use msgspec.field", call.context)
    return call.default_return_type


def check_replaced_names(call):
    for argument in call.arg_types[0]:
        for struct in structs_in(argument):
            for name in filter(None, call.arg_names[-1]):
                if struct.get(name) is None:
                    call.api.fail(f"the Struct {struct.name} has no field {name}", call.context)
    return call.default_return_type


class Structs(Plugin):
    def get_function_hook(self, fullname):
        if fullname in ONLY_FOR_DATACLASSES:
            return partial(refuse_structs, fullname)
        return {"dataclasses.field": refuse_field_in_struct, "msgspec.structs.replace": check_replaced_names}.get(
            fullname
        )


def plugin(version):
    return Structs
