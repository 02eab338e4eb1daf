"""Whether a JSON Schema accepts everything that an earlier one accepted, by the rules that Confluent documents.

    closed      {"additionalProperties": false}     properties may be added, but not removed
    open        by default                          properties may be removed, but not added, because old data may
                                                    already use that name with another type
    partly      {"additionalProperties": SCHEMA} or "patternProperties": added or removed ones must fit that schema

Each reason names its path: `#/properties/price/maximum`.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping, Sequence
from fractions import Fraction
from typing import Any, Final, NamedTuple

from barnabas.registry.comparison_budget import Work
from barnabas.registry.formats.json_text import json_text
from barnabas.registry.formats.json_types import JsonType


class Reason(NamedTuple):
    """A change that may break older data: its kind, in Confluent's terms, and its path in the schema."""

    kind: str
    path: tuple[str, ...] = ()


_MAXIMUMS: Final[Mapping[str, Sequence[str]]] = {
    "string": ["maxLength"],
    "number": ["maximum", "exclusiveMaximum"],
    "object": ["maxProperties"],
    "array": ["maxItems", "maxContains"],
}
_LEAST: Final[Mapping[str, Sequence[str]]] = {
    "string": ["minLength"],
    "number": ["minimum", "exclusiveMinimum"],
    "object": ["minProperties"],
    "array": ["minItems", "minContains"],
}


def differences(reader: JsonType, writer: JsonType) -> list[Reason]:
    """The reasons why `reader` refuses something that `writer` accepts."""
    comparison = _Comparison()
    while True:
        found = comparison.compare(writer, reader)
        if comparison.is_certain():
            return found


class _Comparison:
    """Compares types, which may contain themselves.

    A pair that recurs inside itself is first assumed to be compatible. If it turns out not to be, everything is
    compared again with that knowledge.
    """

    def __init__(self) -> None:
        self._known: dict[tuple[JsonType, JsonType], list[Reason]] = {}
        self._found: dict[tuple[JsonType, JsonType], list[Reason]] = {}
        self._open: Final[set[tuple[JsonType, JsonType]]] = set()
        self._has_assumed = False
        self.work: Final = Work()

    def is_certain(self) -> bool:
        """Whether the last comparison is final. If not, compare again with its findings."""
        wrong = {pair: reasons for pair, reasons in self._found.items() if reasons}
        is_certain = not self._has_assumed or wrong.keys() == self._known.keys()
        self._known, self._found, self._has_assumed = wrong, {}, False
        return is_certain

    def compare(self, old: JsonType, new: JsonType, *path: str) -> list[Reason]:
        pair = (old, new)
        if pair in self._open:
            self._has_assumed |= pair not in self._known
            found = self._known.get(pair, [])
        elif pair in self._found:
            found = self._found[pair]
        else:
            self._open.add(pair)
            found = self._found[pair] = self._compare(old, new)
            self._open.remove(pair)
        self.work.do(1 + len(found))
        return _below(path, found)

    def _fits(self, old: JsonType, new: JsonType) -> bool:
        return not self.compare(old, new)

    def _compare(self, old: JsonType, new: JsonType) -> list[Reason]:
        if old.kind == "nothing" or new.kind == "anything":
            return []
        if old is new and old.is_combination:
            return [reason for part in old.parts for reason in self.compare(part, part)]
        if old.is_combination and new.is_combination:
            return self._compare_combinations(old, new)
        if new.is_combination:
            is_choice = len(new.parts) == 1 or new.kind != "allOf"
            return [] if is_choice and any(self._fits(old, part) for part in new.parts) else [_CHANGED]
        if old.is_combination:
            is_sum = len(old.parts) == 1 or old.kind == "allOf"
            return [] if is_sum and any(self._fits(part, new) for part in old.parts) else [_CHANGED]
        if old.kind != new.kind and {old.kind, new.kind} != {"const", "enum"}:
            return [] if _are_bytes(old, new) else [_CHANGED]
        compare = _KINDS.get(old.kind)
        return _limits(old, new) + ([] if compare is None else compare(self, old, new))

    def _compare_combinations(self, old: JsonType, new: JsonType) -> list[Reason]:
        olds, news = old.parts, new.parts
        is_wider = (
            new.kind == "anyOf"
            or len(olds) == len(news) == 1
            or (len(olds) == 1 and new.kind == "oneOf")
            or (len(news) == 1 and old.kind == "allOf")
        )
        if old.kind != new.kind and not is_wider:
            return [Reason("COMBINED_TYPE_CHANGED")]
        reasons: list[Reason] = []
        if len(olds) < len(news) and new.kind == "allOf":
            reasons.append(Reason("PRODUCT_TYPE_EXTENDED"))
        if len(olds) > len(news) and old.kind != "allOf":
            reasons.append(Reason("SUM_TYPE_NARROWED"))
        fitting = [[number for number, each in enumerate(news) if self._fits(part, each)] for part in olds]
        if _max_matching(fitting, self.work) < min(len(olds), len(news)):
            reasons.append(Reason("COMBINED_TYPE_SUBSCHEMAS_CHANGED"))
        return reasons

    # -- objects -------------------------------------------------------------------------------------------------

    def compare_objects(self, old: JsonType, new: JsonType) -> list[Reason]:
        olds, news = (each.raw.get("properties", {}) for each in (old, new))
        required, was_required = (set(each.raw.get("required", ())) for each in (new, old))
        reasons: list[Reason] = []
        for name in sorted(required - was_required):
            # `_added` judges a property that only the new schema declares.
            if name not in news or (name in olds and not _has_default(news[name])):
                reasons.append(Reason("REQUIRED_ATTRIBUTE_ADDED", ("required", name)))
        for name in dict.fromkeys([*olds, *news]):
            if name not in news:
                found = self._removed(old.child(olds[name]), new, name)
            elif name not in olds:
                found = self._added(old, new, news[name], name, is_required=name in required)
            else:
                found = self.compare(old.child(olds[name]), new.child(news[name]))
            reasons += _below(("properties", name), found)
        reasons += self._compare_dependencies(old, new) + self._compare_patterns(old, new)
        if "additionalProperties" in new.raw:
            before = old.raw.get("additionalProperties", _unevaluated(old, "unevaluatedProperties"))
            return reasons + self._compare_rest(old.child(before), new, "additionalProperties", "ADDITIONAL_PROPERTIES")
        before = old.raw.get("additionalProperties", old.raw.get("unevaluatedProperties", True))
        return reasons + self._compare_rest(old.child(before), new, "unevaluatedProperties", "UNEVALUATED_PROPERTIES")

    def _compare_patterns(self, old: JsonType, new: JsonType) -> list[Reason]:
        olds, news = (each.raw.get("patternProperties", {}) for each in (old, new))
        reasons: list[Reason] = []
        for pattern in {**olds, **news}:
            if pattern not in news:
                rest = new.raw.get("additionalProperties", new.raw.get("unevaluatedProperties", True))
                fits = self._fits(old.child(olds[pattern]), new.child(rest))
                found = [] if fits else [Reason("PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL")]
            elif pattern not in olds:
                self.work.do(len(olds))
                met = [old.raw.get("additionalProperties", _unevaluated(old, "unevaluatedProperties"))]
                met += [each for other, each in olds.items() if _may_overlap(pattern, other)]
                met += [each for name, each in old.raw.get("properties", {}).items() if self.work.search(pattern, name)]
                fits = all(self._fits(old.child(each), new.child(news[pattern])) for each in met)
                found = [] if fits else [Reason("PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL")]
            else:
                found = self.compare(old.child(olds[pattern]), new.child(news[pattern]))
            reasons += _below(("patternProperties", pattern), found)
        return reasons

    def _removed(self, property: JsonType, new: JsonType, name: str) -> list[Reason]:
        others = _others(new, "additionalProperties", "unevaluatedProperties", name, self.work)
        if others.kind == "nothing":
            return [] if property.kind == "nothing" else [Reason("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL")]
        if others.kind == "anything" or not (found := self.compare(property, others)):
            return []
        return [*found, Reason("PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL")]

    def _added(self, old: JsonType, new: JsonType, schema: Any, name: str, *, is_required: bool) -> list[Reason]:
        others, property = (
            _others(old, "additionalProperties", "unevaluatedProperties", name, self.work),
            new.child(schema),
        )
        if others.kind == "anything" and not old.raw.get("patternProperties"):
            if property.kind == "anything" and (not is_required or name in old.raw.get("required", ())):
                return []
            kind = "OPTIONAL_PROPERTY"
            if is_required:
                kind = "REQUIRED_PROPERTY_WITH_DEFAULT" if _has_default(schema) else "REQUIRED_PROPERTY"
            return [Reason(f"{kind}_ADDED_TO_OPEN_CONTENT_MODEL")]
        reasons: list[Reason] = []
        if others.kind not in ("nothing", "anything") and (found := self.compare(others, property)):
            reasons = [*found, Reason("PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL")]
        if is_required and not _has_default(schema):
            reasons.append(Reason("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"))
        return reasons

    def _compare_dependencies(self, old: JsonType, new: JsonType) -> list[Reason]:
        olds, news = _dependencies(old), _dependencies(new)
        reasons: list[Reason] = []
        for name, needs in news.items():
            path, before = ("dependencies", name), olds.get(name)
            if not isinstance(needs, list):
                if before is None or isinstance(before, list):
                    reasons.append(Reason("DEPENDENCY_SCHEMA_ADDED", path))
                else:
                    reasons += self.compare(old.child(before), new.child(needs), *path)
            elif not isinstance(before, list):
                reasons.append(Reason("DEPENDENCY_ARRAY_ADDED", path))
            elif not set(needs) <= set(before):
                kind = "EXTENDED" if set(before) <= set(needs) else "CHANGED"
                reasons.append(Reason(f"DEPENDENCY_ARRAY_{kind}", path))
        return reasons

    def _compare_rest(self, before: JsonType, new: JsonType, name: str, kind: str) -> list[Reason]:
        """Compare the rules for properties or items that have no schema of their own."""
        after = new.child(new.raw.get(name, True))
        if after.kind == "anything" or before.kind == "nothing":
            return []
        if after.kind == "nothing":
            return [Reason(f"{kind}_REMOVED", (name,))]
        return [Reason(f"{kind}_NARROWED", (name,))] if before.kind == "anything" else self.compare(before, after, name)

    # -- arrays --------------------------------------------------------------------------------------------------

    def compare_arrays(self, old: JsonType, new: JsonType) -> list[Reason]:
        reasons: list[Reason] = []
        if new.raw.get("uniqueItems") and not old.raw.get("uniqueItems"):
            reasons.append(Reason("UNIQUE_ITEMS_ADDED", ("uniqueItems",)))
        (first_olds, old_rest), (first_news, new_rest) = _items(old), _items(new)
        olds = old_rest or old.child(_unevaluated(old, "unevaluatedItems"))
        news = new_rest or new.child(new.raw.get("unevaluatedItems", True))
        for number in range(max(len(first_olds), len(first_news))):
            if number >= len(first_news):
                found = self._item_removed(old.child(first_olds[number]), news)
            elif number >= len(first_olds):
                found = self._item_added(olds, new.child(first_news[number]))
            else:
                found = self.compare(old.child(first_olds[number]), new.child(first_news[number]))
            reasons += _below(("items", str(number)), found)
        if new_rest is None:
            before = old_rest or old.child(old.raw.get("unevaluatedItems", True))
            reasons += self._compare_rest(before, new, "unevaluatedItems", "UNEVALUATED_ITEMS")
        elif olds.kind != "nothing" and news.kind == "nothing":
            reasons.append(Reason("ADDITIONAL_ITEMS_REMOVED", ("additionalItems",)))
        elif olds.kind == "anything" and news.kind != "anything":
            is_list = bool(first_olds or first_news)
            path = "additionalItems" if is_list else "items"
            reasons.append(Reason("ADDITIONAL_ITEMS_NARROWED" if is_list else "SCHEMA_ADDED", (path,)))
        else:
            reasons += self.compare(olds, news, "items")
        return reasons

    def _item_removed(self, item: JsonType, others: JsonType) -> list[Reason]:
        if others.kind == "nothing":
            return [] if item.kind == "nothing" else [Reason("ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL")]
        if found := self.compare(item, others):
            return [*found, Reason("ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL")]
        return []

    def _item_added(self, others: JsonType, item: JsonType) -> list[Reason]:
        if others.kind == "nothing" or item.kind == "anything":
            return []
        if others.kind == "anything":
            return [Reason("ITEM_ADDED_TO_OPEN_CONTENT_MODEL")]
        if found := self.compare(others, item):
            return [*found, Reason("ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL")]
        return []

    # -- the rest ------------------------------------------------------------------------------------------------

    def compare_strings(self, old: JsonType, new: JsonType) -> list[Reason]:
        before, after = old.raw.get("pattern"), new.raw.get("pattern")
        if after is None or after == before:
            return []
        return [Reason("PATTERN_ADDED" if before is None else "PATTERN_CHANGED", ("pattern",))]

    def compare_numbers(self, old: JsonType, new: JsonType) -> list[Reason]:
        reasons = [Reason("TYPE_NARROWED")] if _is_whole(new) and not _is_whole(old) else []
        after, before = (each.raw.get("multipleOf") for each in (new, old))
        if after is None or after == before:
            return reasons
        if before is None:
            return [*reasons, Reason("MULTIPLE_OF_ADDED", ("multipleOf",))]
        if isinstance(after, float) or isinstance(before, float):  # NaN or Infinity
            return [*reasons, Reason("MULTIPLE_OF_CHANGED", ("multipleOf",))]
        new_step, old_step = Fraction(after), Fraction(before)
        if old_step % new_step == 0:
            return reasons
        return [*reasons, Reason(f"MULTIPLE_OF_{'CHANGED' if new_step % old_step else 'EXPANDED'}", ("multipleOf",))]

    def compare_enums(self, old: JsonType, new: JsonType) -> list[Reason]:
        before, after = _values(old), _values(new)
        if before <= after:
            return []
        keyword = "const" if old.kind == new.kind == "const" else "enum"
        return [Reason("ENUM_ARRAY_NARROWED" if after <= before else "ENUM_ARRAY_CHANGED", (keyword,))]

    def compare_negations(self, old: JsonType, new: JsonType) -> list[Reason]:
        fits = self._fits(new.child(new.raw["not"]), old.child(old.raw["not"]))
        return [] if fits else [Reason("NOT_TYPE_EXTENDED", ("not",))]


_CHANGED: Final = Reason("TYPE_CHANGED")
_KINDS: Final[Mapping[str, Callable[[_Comparison, JsonType, JsonType], list[Reason]]]] = {
    "object": _Comparison.compare_objects,
    "array": _Comparison.compare_arrays,
    "string": _Comparison.compare_strings,
    "number": _Comparison.compare_numbers,
    "enum": _Comparison.compare_enums,
    "const": _Comparison.compare_enums,
    "not": _Comparison.compare_negations,
}


def _below(path: tuple[str, ...], found: list[Reason]) -> list[Reason]:
    return [Reason(kind, path + field_path) for kind, field_path in found] if path else found


def _limits(old: JsonType, new: JsonType) -> list[Reason]:
    reasons: list[Reason] = []
    for table, sign, word in ((_MAXIMUMS, 1, "DECREASED"), (_LEAST, -1, "INCREASED")):
        for name in table.get(new.kind, ()):
            after, before = _limit(new.raw, name), _limit(old.raw, name)
            if after is not None and (before is None or (after < before if sign > 0 else after > before)):
                kind = re.sub("([A-Z])", r"_\1", name).upper()
                reasons.append(Reason(f"{kind}_{'ADDED' if before is None else word}", (name,)))
    return reasons


def _limit(raw: Any, name: str) -> Any:
    """In older drafts, `exclusiveMaximum` is true or false, and the limit itself is `maximum`."""
    found = raw.get(name)
    if isinstance(found, bool):
        found = raw.get(name.removeprefix("exclusive").lower()) if found else None
    return None if isinstance(found, float) and math.isnan(found) else found


def _others(object: JsonType, additional: str, unevaluated: str, name: str, work: Work) -> JsonType:
    """The type allowed for a property that has no schema of its own."""
    for pattern, schema in object.raw.get("patternProperties", {}).items():
        if work.search(pattern, name):
            return object.child(schema)
    if additional in object.raw:
        return object.child(object.raw[additional])
    return object.child(object.raw.get(unevaluated, True))


def _may_overlap(*patterns: str) -> bool:
    """Two patterns are known to share no name only if they begin with different texts, as `^S_` and `^I_` do."""
    one, other = (
        re.match(r"\^[\w-]*(?![*?{])", each) if len(each) < 1000 and "|" not in each else None for each in patterns
    )
    return not one or not other or one[0].startswith(other[0]) or other[0].startswith(one[0])


def _items(array: JsonType) -> tuple[Sequence[Any], JsonType | None]:
    """The schemas of the first items, and that of all others, unless they are left to `unevaluatedItems`."""
    first, rest = array.raw.get("prefixItems", ()), array.raw.get("items")
    if "prefixItems" not in array.raw and (rest is None or isinstance(rest, list)):
        first, rest = rest or (), array.raw.get("additionalItems")
    return first, None if rest is None else array.child(rest)


def _unevaluated(old: JsonType, name: str) -> Any:
    """What old data is sure to fit. Other keywords may have evaluated a value, which then need not."""
    others = ("allOf", "anyOf", "oneOf", "if", "contains", "dependentSchemas")
    return old.raw.get(name, True) if old.raw.keys().isdisjoint(others) else True


def _dependencies(object: JsonType) -> dict[str, Any]:
    names = ("dependencies", "dependentRequired", "dependentSchemas")
    return {name: needs for each in names for name, needs in object.raw.get(each, {}).items()}


def _has_default(schema: Any) -> bool:
    return isinstance(schema, dict) and "default" in schema


def _is_whole(number: JsonType) -> bool:
    return bool(number.raw.get("type") == "integer")


def _are_bytes(*types: JsonType) -> bool:
    """Kafka Connect writes decimals as numbers or as strings, and marks them with `connect.type`."""
    return all(each.raw.get("connect.type") == "bytes" for each in types)


def _values(listing: JsonType) -> set[str]:
    """What an `enum` or a `const` allows, as texts that are equal for equal values."""
    values = listing.raw["enum"] if listing.kind == "enum" else [listing.raw["const"]]
    return {json_text(value, sorts=True) for value in values}


def _max_matching(fitting: Sequence[Sequence[int]], work: Work) -> int:
    """The size of a maximum matching: how many rows can each get a different number from their `fitting` list."""
    owner: dict[int, int] = {}

    def find(row: int, seen: set[int]) -> bool:
        for number in fitting[row]:
            work.do()
            if number not in seen:
                seen.add(number)
                if number not in owner or find(owner[number], seen):
                    owner[number] = row
                    return True
        return False

    return sum(find(row, set()) for row in range(len(fitting)))
