"""`_schemas` as other registries write it, in the order of the log: keys and values, byte by byte.

The formats are those that Confluent's registry documents with its JSON annotations (releases 4 to 8), and that Karapace
reads and writes.
"""

from __future__ import annotations

from typing import Final

ORDER: Final = '{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}'
_ORDER_TEXT: Final = ORDER.replace('"', '\\"')

Records = list[tuple[str, str | None]]

CONFLUENT: Final[Records] = [
    # Written at each start.
    ('{"keytype":"NOOP","magic":0}', None),
    # The settings of all: older releases write a subject that is null.
    ('{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"FULL"}'),
    ('{"keytype":"CONFIG","magic":0}', '{"compatibilityLevel":"FORWARD","offset":3,"ts":1700000000000}'),
    # Release 4: no type, no references.
    (
        '{"keytype":"SCHEMA","subject":"old-value","version":1,"magic":0}',
        '{"subject":"old-value","version":1,"id":1,"schema":"\\"string\\""}',
    ),
    # Release 5 and later.
    (
        '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}',
        f'{{"subject":"orders-value","version":1,"id":2,"schema":"{_ORDER_TEXT}","deleted":false}}',
    ),
    (
        '{"keytype":"SCHEMA","subject":"item","version":1,"magic":1}',
        '{"subject":"item","version":1,"id":3,"schemaType":"PROTOBUF",'
        '"schema":"syntax = \\"proto3\\";\\n\\nmessage Item {\\n  string name = 1;\\n}\\n","deleted":false}',
    ),
    # Release 7 and later: a hash, metadata, rules, and where the record lies.
    (
        '{"keytype":"SCHEMA","subject":"box","version":1,"magic":1}',
        '{"subject":"box","version":1,"id":4,"md5":"AAAAAAAAAAAAAAAAAAAAAA==","schemaType":"PROTOBUF",'
        '"references":[{"name":"item.proto","subject":"item","version":1}],'
        '"metadata":{"tags":{},"properties":{"owner":"shop"},"sensitive":[]},"ruleSet":{"domainRules":[]},'
        '"schema":"syntax = \\"proto3\\";\\n\\nimport \\"item.proto\\";\\n\\nmessage Box {\\n  Item item = 1;\\n}\\n",'
        '"deleted":false,"offset":8,"ts":1700000000001}',
    ),
    # A context of its own, with an id that the default one has too.
    ('{"keytype":"CONTEXT","tenant":"default","context":".eu"}', '{"tenant":"default","context":".eu"}'),
    (
        '{"keytype":"SCHEMA","subject":":.eu:orders-value","version":1,"magic":1}',
        '{"subject":":.eu:orders-value","version":1,"id":1,"schema":"\\"long\\"","deleted":false}',
    ),
    # Settings of a subject with fields of newer releases; settings and a mode that were removed again.
    (
        '{"keytype":"CONFIG","subject":"orders-value","magic":0}',
        '{"subject":"orders-value","normalize":true,"validateFields":false,"compatibilityLevel":"NONE"}',
    ),
    ('{"keytype":"CONFIG","subject":"item","magic":0}', '{"subject":"item","compatibilityLevel":"NONE"}'),
    ('{"keytype":"CONFIG","subject":"item","magic":0}', None),
    ('{"keytype":"MODE","subject":"item","magic":0}', '{"subject":"item","mode":"READONLY"}'),
    ('{"keytype":"MODE","subject":"old-value","magic":0}', '{"subject":"old-value","mode":"IMPORT"}'),
    ('{"keytype":"MODE","subject":"old-value","magic":0}', None),
    # A subject that was deleted, one that was deleted for good, and one that was cleared.
    ('{"keytype":"DELETE_SUBJECT","subject":"old-value","magic":0}', '{"subject":"old-value","version":1}'),
    (
        '{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}',
        '{"subject":"gone","version":1,"id":9,"schema":"\\"bytes\\"","deleted":true}',
    ),
    ('{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}', None),
    ('{"keytype":"DELETE_SUBJECT","subject":"gone","magic":0}', None),
    ('{"keytype":"CLEAR_SUBJECT","subject":"gone","magic":0}', '{"subject":"gone"}'),
    # A number after `magic` that nobody knows yet, and a kind of record that nobody knows yet.
    (
        '{"keytype":"SCHEMA","subject":"orders-value","version":2,"magic":7}',
        '{"subject":"orders-value","version":2,"id":10,"schema":"\\"int\\"","deleted":false,"later":{"a":1}}',
    ),
    ('{"keytype":"LATER","subject":"orders-value","magic":0}', '{"subject":"orders-value"}'),
]

KARAPACE: Final[Records] = [
    ('{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"BACKWARD"}'),
    (
        '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}',
        f'{{"subject":"orders-value","version":1,"id":1,"schema":"{_ORDER_TEXT}","deleted":false}}',
    ),
    (
        '{"keytype":"SCHEMA","subject":"orders-value","version":2,"magic":1}',
        '{"subject":"orders-value","version":2,"id":2,"schema":"{\\"type\\":\\"object\\"}","deleted":false,'
        '"schemaType":"JSON"}',
    ),
    # One version was deleted: the record is written again.
    (
        '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}',
        f'{{"subject":"orders-value","version":1,"id":1,"schema":"{_ORDER_TEXT}","deleted":true}}',
    ),
    ('{"keytype":"NOOP","magic":0}', "{}"),
]
