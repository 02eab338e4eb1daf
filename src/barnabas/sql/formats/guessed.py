"""Reads JSON into columns whose types are a guess. Unlike a declared type, a guessed one converts nothing.

A value that its type does not hold makes the record an error. Three things are no errors, because the row is still
right: a field without a column, another spelling, and another value in a column of text. `surprises` finds those.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final, Literal, NamedTuple, TypeAlias

from barnabas.schemas.json.inference import Doubt, Path, fits_float, noun
from barnabas.sql import types
from barnabas.sql.dialect import Dialect
from barnabas.sql.formats import conversions
from barnabas.sql.formats.conversions import RANGES, Convert
from barnabas.sql.language.printing import quote
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType
from barnabas.sql.types.decimals import fitter

MISFIT: Final = "does not fit the guessed type"
ONLY_NULLS: Final = "has only nulls in the sample, so its column shows later values as text"
BUILT_IN: Final = frozenset({"ROWKEY", "ROWTIME", "ROWPARTITION", "ROWOFFSET", "WINDOWSTART", "WINDOWEND"})
_CAST: Final = "CAST({} AS DOUBLE)"
Kind: TypeAlias = Literal["left out", "spelling", "text"]
IsUsed: TypeAlias = Callable[[Path], bool]
Matters: TypeAlias = Callable[[Path, Kind], bool]
"""Whether the query uses this place, and its user does not know of such a surprise there yet."""


class Surprise(NamedTuple):
    """`value` is the odd value, or both spellings. The `path` of a field without a column ends with its spelling."""

    kind: Kind
    path: Path
    value: Any = None


def name_of(path: Path) -> str:
    return "->".join(map(quote, path))


def doubt_text(doubt: Doubt[Any], path: Path, location: str) -> str:
    return doubt.text(name_of(path), location, _CAST, name_of(path))


def has_numbers(doubt: str) -> bool:
    """Whether the doubt is about a column of text that has numbers too."""
    return doubt.endswith(_CAST.partition("{}")[2] + ".")


def converter(type: SqlType, dialect: Dialect, path: Path = (), is_used: IsUsed | None = None) -> Convert:
    """The function raises ValueError, except for the fields of a struct that the query does not use."""
    ways: dict[Any, Convert]
    match type:
        case ArrayType(item):
            of_item = converter(item, dialect)
            ways = {list: lambda items: list(map(of_item, items))}
        case MapType(_, item):
            of_value = converter(item, dialect)
            ways = {dict: lambda entries: {key: of_value(each) for key, each in entries.items()}}
        case StructType(fields):
            names = [field.name for field in fields]
            unused = {name for name in names if is_used and not is_used((*path, name))}
            converters = [converter(it.type, dialect, (*path, it.name), is_used) for it in fields]
            values = fields_converter(names, converters, unused)
            ways = {dict: lambda found: dict(zip(names, values(found), strict=True))}
        case types.BOOLEAN:
            ways = {bool: bool}
        case types.BIGINT:
            ways = dict.fromkeys((int, Decimal, float), _integer)
        case types.DOUBLE:
            ways = {int: _exact_float, Decimal: _unrounded if dialect.guesses_safely else float, float: float}
        case DecimalType():
            ways = dict.fromkeys((int, Decimal), _decimal(type))
        case _:
            return conversions.converter(type, dialect=dialect)
    takes_empty = dialect.guesses_safely and type.kind in ("BIGINT", "DOUBLE", "DECIMAL")

    def convert(value: Any) -> Any:
        if value is None:
            return None
        if (way := ways.get(value.__class__)) is None:
            if takes_empty and value == "":
                return None
            raise _misfit(noun(value), type.kind, "STRING", value)
        return way(value)

    return convert


def fields_converter(
    names: Sequence[str], converters: Sequence[Convert | None], unused: Collection[str] = ()
) -> Callable[[Any], tuple[Any, ...]]:
    """Takes these fields from an object. One without a converter is None, and so is an `unused` one that misfits."""

    @lru_cache(256)
    def spellings_in(present: tuple[str, ...]) -> list[str | None]:
        read = spellings(names, present)
        unread = {name.upper(): name for name in present if name not in read}
        for name, spelling, convert in zip(names, read, converters, strict=True):
            if convert is not None and name in unread and name not in unused:
                both = f"`{spelling}` and `{unread[name]}`"
                raise ValueError(f"{name}: a record with both {both} {MISFIT}. Declare a stream that has both")
        return read

    def values(found: Any) -> tuple[Any, ...]:
        if not isinstance(found, dict):
            raise conversions.misfit(found, "an object with fields")
        row: list[Any] = []
        for name, spelling, convert in zip(names, spellings_in(tuple(found)), converters, strict=True):
            try:
                row.append(None if convert is None or spelling is None else convert(found[spelling]))
            except ValueError as error:
                if name not in unused:
                    raise conversions.in_field(name, error) from None
                row.append(None)
        return tuple(row)

    return values


def spellings(columns: Sequence[str], names: Sequence[str]) -> list[str | None]:
    """The field that each column reads: its own, or else one in another case that has no column of its own."""
    present, taken = set(names), set(columns)
    folded = {name.upper(): name for name in reversed(names) if name not in taken}
    return [column if column in present else folded.get(column) for column in columns]


def _misfit(found: str, type: str, wider: str, value: object) -> ValueError:
    return conversions.Misfit(f"{found} {MISFIT} {type}. Declare a stream that has {wider} there", value)


def _integer(value: int | Decimal | float) -> int:
    allowed = RANGES["BIGINT"]
    if value.__class__ is float or not allowed.start <= value < allowed.stop:
        wider = "DECIMAL(38, 0)" if isinstance(value, int) else "DOUBLE"
        raise _misfit("a number beyond 64 bits", "BIGINT", wider, value)
    if int(value) != value:
        raise _misfit("a fraction", "BIGINT", "DOUBLE or DECIMAL", value)
    return int(value)


def _exact_float(value: int) -> float:
    if (number := float(Decimal(value))) != value:
        raise _misfit("an integer that a float would round", "DOUBLE", "DECIMAL", value)
    return number


def _unrounded(value: Decimal) -> float:
    if not fits_float(value):
        raise _misfit("a fraction that a float would round", "DOUBLE", "DECIMAL", value)
    return float(value)


def _decimal(type: DecimalType) -> Convert:
    fit = fitter(type, rounding=False)

    def convert(value: int | Decimal) -> Decimal:
        try:
            return fit(Decimal(value))
        except ValueError:
            raise _misfit("a number with more digits", str(type), "a wider DECIMAL", value) from None

    return convert


Search = Callable[[Any], Iterator[Surprise]]


def surprises(type: SqlType, path: Path, matters: Matters, is_whole: Callable[[Path], bool]) -> Search | None:
    """What searches a value that `converter` has accepted, and is not null. None if the query can meet no surprise."""
    match type:
        case ArrayType(item) if in_item := surprises(item, path, matters, is_whole):
            return lambda items: (it for each in items if each is not None for it in in_item(each))
        case MapType(_, item) if in_value := surprises(item, path, matters, is_whole):
            return lambda entries: (it for each in entries.values() if each is not None for it in in_value(each))
        case StructType(fields):
            return _in_object(fields, path, matters, is_whole)
        case types.STRING if matters(path, "text"):
            return lambda value: iter(() if value.__class__ is str else [Surprise("text", path, value)])
        case _:
            return None


def _in_object(
    fields: Sequence[Field], path: Path, matters: Matters, is_whole: Callable[[Path], bool]
) -> Search | None:
    columns, shows_all = [field.name for field in fields], is_whole(path)
    searches = [surprises(field.type, (*path, field.name), matters, is_whole) for field in fields]
    first: dict[str, str] = {}

    @lru_cache(256)
    def plan(names: tuple[str, ...]) -> tuple[list[tuple[str, Search]], list[tuple[str, Surprise]]]:
        read = spellings(columns, names)
        inner = [(name, search) for name, search in zip(read, searches, strict=True) if name is not None and search]
        odd = [
            (name, Surprise("left out", (*path, name)))
            for name in sorted(set(names).difference(read))
            if shows_all or (not path and name.upper() in BUILT_IN and matters((name.upper(),), "left out"))
        ]
        for column, name in zip(columns, read, strict=True):
            if name is not None and first.setdefault(column, name) != name and matters((*path, column), "spelling"):
                odd.append((name, Surprise("spelling", (*path, column), (first[column], name))))
        return inner, odd

    def search(found: dict[str, Any]) -> Iterator[Surprise]:
        inner, odd = plan(tuple(found))
        for name, surprise in odd:
            if found[name] is not None:
                yield surprise
        for name, in_field in inner:
            if (value := found[name]) is not None and value.__class__ is not str:
                yield from in_field(value)

    watched = columns if path else [*columns, *BUILT_IN]
    return search if shows_all or any(matters((*path, name), "left out") for name in watched) else None


def _as_declared(path: Path) -> str:
    """A keyword or a built-in name needs backticks."""
    *outer, name = path
    is_taken = name.isidentifier() and (name.upper() in BUILT_IN or quote(name.upper()) != name.upper())
    return "->".join([*outer, f"`{name}`" if is_taken else name])


def shadowed(type: SqlType) -> Iterator[str]:
    """The fields, at any depth, whose name without backticks would read another field: the one in upper case."""
    match type:
        case ArrayType(inner) | MapType(_, inner):
            yield from shadowed(inner)
        case StructType(fields):
            names = {each.name for each in fields}
            yield from (name for name in names if name != name.upper() and quote(name.upper()) in names)
            yield from (name for each in fields for name in shadowed(each.type))
        case _:
            return


def left_out_text(counts: Counter[Path], *, with_counts: bool) -> str:
    names = [_as_declared(path) + f" ({count:,})" * with_counts for path, count in dict(counts).items()]
    return (
        f"The result leaves out fields for which the guess has no column{', in so many records' * with_counts}: "
        f"{', '.join(names)}. Declare a stream that has them."
    )
