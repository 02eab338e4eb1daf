"""Whether applying an object would change it.

The server adds defaults, drops empty values and respells quantities, so a live object never equals the wanted one.
It is enough that it contains every wanted value. That test misses a field that is no longer wanted, so each object
carries a digest of its fields' names. The digest leaves out the values, which may be secrets.
"""

import hashlib
import re
from fractions import Fraction
from typing import Any, Final

from barnabas.kube.api.objects import GROUP, MANAGED, Object, annotations_of, encode_data, labels_of

FIELDS: Final = f"{GROUP}/fields"
_QUANTITY: Final = re.compile(r"([+-]?(?:\d{1,30}\.?\d{0,30}|\.\d{1,30})(?:[eE][+-]?\d\d?)?)([KMGTPE]i|[numkMGTPE]?)")
_FACTORS: Final = {
    **{unit: Fraction(1000) ** power for power, unit in enumerate([*"num", "", *"kMGTPE"], start=-3)},
    **{f"{unit}i": Fraction(1024) ** power for power, unit in enumerate("KMGTPE", start=1)},
}


def quantity(value: object) -> Fraction | None:
    """The number that `500m` or `10Gi` stands for, or None if the value is no quantity."""
    match = _QUANTITY.fullmatch(str(value))
    return Fraction(match[1]) * _FACTORS[match[2]] if match else None


def labelled(item: Object) -> Object:
    return {**item, "metadata": {**item["metadata"], "labels": {**labels_of(item), **MANAGED}}}


def stamped(item: Object) -> Object:
    """The object as the operator applies it."""
    item = labelled(item)
    if "stringData" in item:
        item["data"] = {**item.get("data", {}), **encode_data(item.pop("stringData"))}
    digest = hashlib.sha256(repr(_shape(item)).encode()).hexdigest()[:16]
    item["metadata"]["annotations"] = {**annotations_of(item), FIELDS: digest}
    return item


def contains(live: Any, wanted: Any, *, quantities: bool = False) -> bool:
    if isinstance(wanted, dict):
        return isinstance(live := live or {}, dict) and all(
            contains(live.get(name), value, quantities=quantities or name in ("resources", "sizeLimit"))
            for name, value in wanted.items()
        )
    if wanted is None or live is None:
        return not wanted
    if isinstance(wanted, list | tuple):
        return isinstance(live, list) and len(live) == len(wanted) and all(map(contains, live, wanted))
    if quantities and (number := quantity(wanted)) is not None:
        return quantity(live) == number
    return bool(live == wanted)


def _shape(value: Any) -> object:
    if isinstance(value, dict):
        return [(name, _shape(value[name])) for name in sorted(value) if name != "resourceVersion"]
    if isinstance(value, list | tuple):
        return [_shape(each) for each in value]
    return value is None
