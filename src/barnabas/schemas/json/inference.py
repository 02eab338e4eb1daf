"""Finds the types of JSON that has no schema, for frames, `barnabas query` and SQL.

A guess never changes or hides a value without saying so. Each place in the JSON gets the narrowest kind that holds all
its values exactly. An empty string among numbers is null. If no kind holds them, the place becomes text, and the
inference returns a doubt beside it. A reader gives each kind a type of its own, and shows the doubts to its user. It
must refuse a later value that the type does not hold.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from itertools import chain, pairwise
from typing import Any, Final, Generic, Literal, TypeAlias, TypeVar

T = TypeVar("T")
Kind: TypeAlias = Literal[
    "null", "boolean", "integer", "fraction", "decimal", "string", "array", "object", "map", "text"
]
Path: TypeAlias = tuple[str, ...]
"""The names of fields. Arrays and maps add nothing."""

SAMPLE: Final = 10_000
"""The records that a reader takes from the start and the end of a topic's partitions."""
EXACT_IN_FLOAT: Final = 2**53
"""A float holds every integer below this."""
DECIMAL_DIGITS: Final = 38
"""The precision of the kind decimal."""
MERGED: Final = "its column reads each of them"
"""The effect of several spellings."""

_RECENT: Final = 100
_SURE_DIGITS: Final = 15
_INTEGERS: Final = range(-(2**63), 2**63)
_KINDS: Final[dict[type, Kind]] = {
    bool: "boolean",
    int: "integer",
    Decimal: "fraction",
    float: "fraction",
    str: "string",
    list: "array",
    dict: "object",
}
_NUMBERS: Final[frozenset[Kind]] = frozenset({"integer", "fraction"})
_NOUNS: Final = {"integer": "a number", "fraction": "a number", "array": "an array", "object": "an object"}


@dataclass(frozen=True, slots=True)
class Dialect:
    """What a reader's types can hold. An object with too many names uses them as data, such as user ids."""

    max_columns: int
    max_fields: int
    deepest: int
    has_maps: bool = False
    """Whether such an object becomes a map. Otherwise it is text. See `_frequent` for the exception."""
    folds_case: bool = False
    """Whether names are in upper case, except those that one object has in two spellings."""
    reserved: frozenset[str] = frozenset()
    """A field of the outermost object keeps its case too, if it would otherwise get one of these names."""


@dataclass(frozen=True, slots=True)
class Doubt(Generic[T]):
    """`example` is the record in which the place has `found`."""

    path: Path
    found: str
    effect: str
    example: T
    has_numbers: bool = False
    """Whether the column has numbers as text, so that a query must not sort or compare it."""
    is_item: bool = False

    def text(self, name: str, place: str, cast: str, operand: str) -> str:
        """`operand` is the field as a query writes it. `cast` makes a number, and has {} for its operand."""
        cure = f" For numbers, use {cast.format('...' if self.is_item else operand)}." if self.has_numbers else ""
        return f"The field {name} has {self.found} ({place}), so {self.effect}.{cure}"


@dataclass(slots=True)
class Shape:
    """The values at one place. `fields` are those of its objects, and `items` those of its arrays or maps."""

    counts: Counter[Kind] = field(default_factory=Counter)
    fields: dict[str, Shape] = field(default_factory=dict)
    items: Shape | None = None
    is_map: bool = False
    declared: Callable[[Sequence[Any]], bool] | None = None
    """Says whether the type in a schema holds these values. It is None from the first that it does not."""
    spellings: dict[str, None] = field(default_factory=dict)
    is_too_large: bool = False
    exceeds_integers: bool = False
    exceeds_floats: bool = False
    blanks: int = 0
    """How many of its strings are empty."""
    whole_digits: int = 0
    scale: int = 0
    """The most digits that a number has before its point, and after it."""

    @property
    def kind(self) -> Kind:
        kinds = set(self.counts)
        if self.is_too_large:
            return "text"
        if kinds & _NUMBERS and kinds - _NUMBERS <= ({"string"} if 0 < self.blanks == self.counts["string"] else set()):
            if not (self.exceeds_floats if "fraction" in kinds else self.exceeds_integers):
                return "fraction" if "fraction" in kinds else "integer"
            return "decimal" if self.whole_digits + self.scale <= DECIMAL_DIGITS else "text"
        if len(kinds) != 1:
            return "text" if kinds else "null"
        return "map" if self.is_map else kinds.pop()


class Inference(Generic[T]):
    """`shape` may begin with what a schema declares."""

    def __init__(self, dialect: Dialect, shape: Shape | None = None) -> None:
        self.shape: Final = shape or Shape()
        self.doubts: Final[list[Doubt[T]]] = []
        self._dialect: Final = dialect
        self._doubted: Final[set[tuple[Path, bool]]] = set()

    def add(self, values: Sequence[Any], records: Sequence[T]) -> None:
        """Widen the shape, so that it holds these values. Each has come from one of the records."""
        self._widen(self.shape, values, 0)
        self._review([self.shape], (), values, records)

    def confirm(self, values: Sequence[Any], records: Sequence[T]) -> None:
        """A quicker `add` for values that a reader's types have taken. Only a string takes another kind."""
        if not _keeps_strings(self.shape, values):
            _settle(self.shape)
            self.add(values, records)

    def _widen(self, shape: Shape, values: Sequence[Any], depth: int) -> None:
        classes = Counter(map(type, values))
        if classes.pop(type(None), 0):
            values = [each for each in values if each is not None]
        if not values or (shape.declared is not None and shape.declared(values)):
            return
        shape.declared = None
        for each, count in classes.items():
            shape.counts[_KINDS[each]] += count
        if str in classes:
            shape.blanks += values.count("")
        _measure(shape, [each for each in values if type(each) in (int, Decimal, float)])
        if shape.kind not in ("array", "object", "map"):
            return
        if depth >= self._dialect.deepest:
            shape.is_too_large = True
        elif shape.kind == "object":
            self._widen_fields(shape, values, depth)
        if shape.kind in ("array", "map"):
            shape.items = shape.items or Shape()
            self._widen(shape.items, [item for each in values for item in _items_of(each)], depth + 1)

    def _widen_fields(self, shape: Shape, objects: Sequence[dict[str, Any]], depth: int) -> None:
        dialect, by_spelling = self._dialect, defaultdict[str, list[Any]](list)
        for each in objects:
            for spelling, value in each.items():
                by_spelling[spelling].append(value)
        names = _folded(objects, by_spelling) if dialect.folds_case else {each: each for each in by_spelling}
        names |= {each: each for each in names if not depth and each.upper() in dialect.reserved}
        limit = max(len(shape.fields), dialect.max_fields if depth else dialect.max_columns)
        if len(shape.fields.keys() | names.values()) > limit:
            if not dialect.has_maps or not (kept := _frequent(objects, names, limit)):
                shape.is_map, shape.is_too_large = dialect.has_maps, not dialect.has_maps
                return
            for spelling in [each for each in by_spelling if names[each] not in kept]:
                del by_spelling[spelling]
        for spelling, values in by_spelling.items():
            if (inner := shape.fields.get(names[spelling])) is None:
                inner = shape.fields[names[spelling]] = Shape()
            inner.spellings[spelling] = None
            self._widen(inner, values, depth + 1)

    def _review(self, trail: list[Shape], path: Path, values: Sequence[Any], records: Sequence[T]) -> None:
        """`trail` leads from the whole value to the place."""
        shape = trail[-1]
        if shape.declared is not None:
            return
        if len(shape.spellings) > 1 and (path, True) not in self._doubted:
            self._doubted.add((path, True))
            first, *others = shape.spellings
            at = next(at for at, it in enumerate(values) if any(others[0] in o for o in _at(it, trail[:-1], dict)))
            found = f"the spelling {first}, and also {' and '.join(others)}"
            self.doubts.append(Doubt(path, found, MERGED, records[at]))
        kind = shape.kind
        if kind == "text" and (path, False) not in self._doubted:
            self._doubted.add((path, False))
            self.doubts.append(_about_text(trail, path, values, records))
        elif kind == "object":
            for name, inner in shape.fields.items():
                self._review([*trail, inner], (*path, name), values, records)
        elif kind != "text" and shape.items is not None:
            self._review([*trail, shape.items], path, values, records)


def alike(names: Iterable[str]) -> list[list[str]]:
    """The groups of names that differ only in case."""
    groups = defaultdict[str, list[str]](list)
    for name in names:
        groups[name.upper()].append(name)
    return [each for each in groups.values() if len(each) > 1]


def fits_float(number: int | Decimal) -> bool:
    """Whether a float gives the number back: in its shortest form, or with as many digits, as C's %.17g writes it."""
    near = float(Decimal(number))
    if isinstance(number, int):
        return near == number
    if len(text := str(number)) <= _SURE_DIGITS and "E" not in text:
        return True
    return number in (Decimal(repr(near)), Decimal(f"{near:.{len(number.as_tuple().digits) - 1}e}"))


def noun(value: object) -> str:
    """The kind of a value that is not null, such as "a number"."""
    return _noun(_KINDS[type(value)])


def _noun(kind: Kind) -> str:
    return _NOUNS.get(kind, f"a {kind}")


def _keeps_strings(shape: Shape, values: Sequence[Any]) -> bool:
    kind = shape.kind
    if kind == "string":
        return shape.declared is not None or set(map(type, values)) <= {str, type(None)}
    if kind == "object":
        objects = list(filter(None, values))
        return all(
            _keeps_strings(inner, [each.get(name) for each in objects])
            for name, inner in shape.fields.items()
            if inner.declared is None and inner.kind in ("string", "object", "array")
        )
    return kind != "array" or not shape.items or _keeps_strings(shape.items, [*chain(*filter(None, values))])


def _folded(objects: Sequence[dict[str, Any]], spellings: Iterable[str]) -> dict[str, str]:
    clashes = {name.upper() for names in set(map(tuple, objects)) for name, *_ in alike(names)}
    return {each: each if each.upper() in clashes else each.upper() for each in spellings}


def _frequent(objects: Sequence[dict[str, Any]], names: dict[str, str], limit: int) -> set[str]:
    """Of too many names, the recent and the most frequent stay fields. The reader names the others when it meets them.

    The recent objects come first. No name stays if all are rare, or if the recent ones alone are too many.
    """
    counts = Counter(names[spelling] for each in objects for spelling in each)
    recent = {names[spelling] for each in objects[:_RECENT] for spelling in each}
    if len(recent) > limit or max(counts.values()) * _RECENT <= len(objects):
        return set()
    return set(sorted(counts, key=lambda name: (name not in recent, -counts[name]))[:limit])


def _measure(shape: Shape, numbers: Sequence[int | Decimal | float]) -> None:
    if integers := [each for each in numbers if isinstance(each, int)]:
        largest = max(max(integers), -min(integers))
        shape.whole_digits = max(shape.whole_digits, Decimal(largest).adjusted() + 1)
        if largest > EXACT_IN_FLOAT:
            shape.exceeds_integers |= any(each not in _INTEGERS for each in integers)
            shape.exceeds_floats |= any(map(_exceeds_floats, integers))
    for each in numbers if len(integers) < len(numbers) else ():
        if isinstance(each, float):  # NaN or an infinity, which no decimal holds
            shape.whole_digits = max(shape.whole_digits, DECIMAL_DIGITS + 1)
        elif isinstance(each, Decimal):
            shape.whole_digits = max(shape.whole_digits, each.adjusted() + 1)
            shape.scale = max(shape.scale, -int(each.as_tuple().exponent))
            shape.exceeds_floats |= not fits_float(each)


def _exceeds_floats(value: object) -> bool:
    return isinstance(value, int | Decimal) and not fits_float(value)


def _settle(shape: Shape) -> None:
    """A reader has given out the empty strings of a column of strings, so they can no longer become nulls."""
    if shape.kind == "string":
        shape.blanks = 0
    for inner in filter(None, (*shape.fields.values(), shape.items)):
        _settle(inner)


def _items_of(value: Any) -> Iterable[Any]:
    return value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()


def _at(value: Any, trail: Sequence[Shape], wanted: type = object) -> Iterator[Any]:
    """The parts of the value at the end of the trail, except nulls."""
    if len(trail) == 1:
        yield from [value] if value is not None and isinstance(value, wanted) else ()
    elif trail[1] is trail[0].items:
        yield from (each for item in _items_of(value) for each in _at(item, trail[1:], wanted))
    elif isinstance(value, dict):
        yield from (each for name in trail[1].spellings for each in _at(value.get(name), trail[1:], wanted))


def _about_text(trail: Sequence[Shape], path: Path, values: Sequence[Any], records: Sequence[T]) -> Doubt[T]:
    """These values have made the place text, so one of them shows why."""
    shape = trail[-1]
    parts = [(part, record) for value, record in zip(values, records, strict=True) for part in _at(value, trail)]
    nouns = Counter[str]()
    for kind, count in shape.counts.items():
        nouns[_noun(kind)] += count
    has_numbers = "a number" in nouns
    if shape.is_too_large:
        found, example = "too many names or levels for columns", parts[0][1]
    elif len(nouns) > 1:
        odd, example = min(parts, key=lambda each: (each[0] == "", nouns[noun(each[0])]))
        usual = next(each for each, _ in nouns.most_common() if each != noun(odd))
        found = f"{usual.split()[1]}s, but also {noun(odd)}"
    else:
        found = f"numbers that neither a float nor a decimal of {DECIMAL_DIGITS} digits holds"
        example = min(parts, key=lambda each: not _exceeds_floats(each[0]))[1]
    effect = "its column is text" if has_numbers else "its column is text, with JSON in it"
    is_item = any(inner is outer.items for outer, inner in pairwise(trail))
    return Doubt(path, found, effect, example, has_numbers, is_item)
