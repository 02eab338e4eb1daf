"""A sample of a Protobuf message."""

from __future__ import annotations

from datetime import datetime
from typing import Any

from barnabas.operations.records.samples.avro import DEEPEST


def protobuf_sample(message: Any, now: datetime, outer: tuple[Any, ...] = ()) -> Any:
    """`message` is a descriptor. It has one field of each `oneof`, and no message inside itself."""
    if message.file.name == "google/protobuf/wrappers.proto":
        return _value(message.fields[0], now, outer)
    special = {"Timestamp": now.isoformat(), "Duration": "1s", "FieldMask": "name", "Value": "text", "ListValue": []}
    if message.file.package == "google.protobuf":
        return special.get(message.name, {})
    outer = (*outer, message)
    sample, taken = dict[str, Any](), set[Any]()
    for field in message.fields:
        entry = field.message_type
        is_map = bool(entry) and entry.GetOptions().map_entry
        item = entry.fields_by_name["value"] if is_map else field
        is_deep = item.message_type is not None and len(outer) > DEEPEST and not _is(field, "required")
        if item.message_type in outer or is_deep or field.containing_oneof in taken:
            continue
        taken.add(field.containing_oneof or field)
        value = _value(item, now, outer)
        if is_map:
            sample[field.name] = {str(_value(entry.fields_by_name["key"], now, outer)).lower(): value}
        else:
            sample[field.name] = [value] if _is(field, "repeated") else value
    return sample


def _is(field: Any, label: str) -> bool:
    """Protobuf 5 has only `label`, and Protobuf 7 only the properties."""
    known = getattr(field, f"is_{label}", None)
    return bool(field.label == getattr(field, f"LABEL_{label.upper()}") if known is None else known)


def _value(field: Any, now: datetime, outer: tuple[Any, ...]) -> Any:
    if field.message_type is not None:
        return protobuf_sample(field.message_type, now, outer)
    if field.enum_type is not None:
        return [*field.enum_type.values][:2][-1].name  # the first usually means "unspecified"
    if field.type in (field.TYPE_FLOAT, field.TYPE_DOUBLE):
        return 1.5
    return {field.TYPE_STRING: field.name, field.TYPE_BYTES: "AQ==", field.TYPE_BOOL: True}.get(field.type, 1)
