"""The `$Key` kind of each transform that has one."""

from __future__ import annotations

from barnabas.connect.transforms import cast, extract, fields, headers, timestamps


class Cast(cast.Cast):
    on_key = True


class ExtractField(extract.ExtractField):
    on_key = True


class Flatten(fields.Flatten):
    on_key = True


class HeaderFrom(headers.HeaderFrom):
    on_key = True


class HoistField(fields.HoistField):
    on_key = True


class InsertField(fields.InsertField):
    on_key = True


class MaskField(fields.MaskField):
    on_key = True


class ReplaceField(fields.ReplaceField):
    on_key = True


class SetSchemaMetadata(fields.SetSchemaMetadata):
    on_key = True


class TimestampConverter(timestamps.TimestampConverter):
    on_key = True
