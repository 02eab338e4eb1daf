"""What a rule masks."""

from __future__ import annotations

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.console.properties import BOOTSTRAP, MASKED, REVIEWED, read_settings
from barnabas.operations.records import masking
from barnabas.operations.records.limits import Limits
from barnabas.operations.records.mask_rules import MASK, Masks, masked_json
from barnabas.operations.records.slices import Batch, Entry, Slice
from barnabas.operations.records.writer_schemas import WriterSchemas
from barnabas.runtime.settings.settings import SettingsError

M = MASK.encode()


def masked(field, text):
    return masked_json(Masks([f"t:{field}"]).paths("value", "t"), text) or text


@pytest.mark.parametrize(
    ("field", "text", "shown"),
    [
        ("card", '{"card": 1, "n": 1.10, "card" :[{"a": "]"}]}', '{"card": #, "n": 1.10, "card": #}'),
        ("card", r'{"c\u0061rd": null, "CARD": {}, "cards": 1}', '{"card": #, "CARD": #, "cards": 1}'),
        ("card_no", '[{"a": {"cardNo": 1}}, 2]', '[{"a": {"cardNo": #}}, 2]'),
        ("a.b", '{"a": [{"x.A": {"b": 1}}, {"b": 2}], "b": 3}', '{"a": [{"x.A": {"b": #}}, {"b": #}], "b": 3}'),
        ("a.b", '{"a.b": 1, "A_B": 2}', '{"a.b": #, "A_B": #}'),
        ("*card", '{"O_CARD": 1, "[shop.card]": 2}', '{"O_CARD": #, "[shop.card]": #}'),
        ("card", r'{"a": "{\"c\\u0061rd\": 1}", "b": "x?card=1", "c": "card"}', '{"a": #, "b": #, "c": "card"}'),
        ("a.b", '["a[b]=1", "?a%5B0%5D%5Bb%5D=1", "n=%3Fa.b%253D1", "a[c]=1"]', '[#, #, #, "a[c]=1"]'),
        ("b", '{"a[b]": 1, "c": "{&quot;b&quot;: 1}"}', '{"a[b]": #, "c": #}'),
        ("card", '["insert into t values (1)", "UPDATE t SET `card` = 1", "insert it"]', '[#, #, "insert it"]'),
        ("card", '{"@type": "x/Y", "value": "CgE0"}', '{"@type": "x/Y", "value": #}'),
    ],
)
def test_a_field_is_found_however_it_is_written(field, text, shown):
    assert masked(field, text) == shown.replace("#", f'"{MASK}"')


def naive(value, is_in_a=False):
    if isinstance(value, dict):
        return {k: MASK if is_in_a and k == "b" else naive(v, is_in_a or k == "a") for k, v in value.items()}
    return [naive(each, is_in_a) for each in value] if isinstance(value, list) else value


@given(
    st.recursive(
        st.sampled_from([None, 1, "}", ", ", '"', "\\"]),
        lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from("abc"), inner),
        max_leaves=12,
    )
)
def test_tokens_give_what_a_walk_of_the_tree_gives(value):
    assert json.loads(masked("a.b", json.dumps(value, indent=1))) == naive(value)


async def screened(rule, key, value, header, count=1):
    entries = [Entry(0, n, n + 1, 0, key, value, [("h", header)], Batch(False, False, -1, 0)) for n in range(count)]
    return await masking.Masking(Masks([rule]), "t", WriterSchemas(None), Limits())(Slice(entries, count))


@pytest.mark.parametrize(
    ("rule", "stored", "shown"),
    [
        ("t:card", (b"k", b'{"a":1}', b"x"), (b"k", b'{"a":1}', b"x")),
        ("t:card", (None, None, None), (None, None, None)),
        ("t:card", (b"Struct{card=1}", b"a,1", b'{"card":1}'), (M, M, M)),
        ("t:card", (b"\xff", b'["a",1]', b"\xff"), (M, M, M)),
        ("t:value:card", (b"\xff", b"\xff", b"\xff"), (b"\xff", M, b"\xff")),
        ("t:key:*", (b"k", b"v", b"x"), (M, b"v", b"x")),
        ("t:headers:H", (b"k", b"v", b"x"), (b"k", b"v", M)),
        ("other:*", (b"k", b"v", b"x"), (b"k", b"v", b"x")),
    ],
)
async def test_the_parts_of_a_record(rule, stored, shown):
    [entry] = (await screened(rule, *stored)).entries
    assert (entry.key, entry.value, entry.headers[0][1]) == shown
    assert bool(entry.masked) == (stored != shown)


@pytest.mark.parametrize(
    ("source", "error"),
    [
        ("__streams.errors.topic", "__streams.errors.exception"),
        ("x-original-topic", "x-exception-message"),
        ("dead-letter-topic", "dead-letter-reason"),
    ],
)
async def test_the_dead_letters_of_other_frameworks_keep_their_masks(source, error):
    entry = Entry(0, 0, 1, 0, None, b'{"card": 4111}', [(source, b"t"), (error, b"4111")], Batch(False, False, -1, 0))
    [shown] = (
        await masking.Masking(Masks(["t:card"]), "dead", WriterSchemas(None), Limits())(Slice([entry], 1))
    ).entries
    assert b"4111" not in shown.value
    assert shown.headers[1] == (error, M)


async def test_a_slice_that_grows_too_much_ends_early(monkeypatch):
    monkeypatch.setattr(masking, "_SLICE_BYTES", 1)
    found = await screened("t:*", b"k", b"v", b"x", 1001)
    assert 0 < len(found.entries) == found.end < 1001


@pytest.mark.parametrize("rule", ["card", "t:", "t:a..b", "t:body:a", "t:key", "t:value.a", "t:a[0]", "^t:a", "t:a|b"])
def test_a_rule_that_would_mask_nothing_stops_the_start(rule):
    with pytest.raises(SettingsError, match="TOPIC:PART:FIELD"):
        read_settings({BOOTSTRAP: "127.0.0.1:1", MASKED: f"t:card,{rule}"})


@pytest.mark.parametrize(
    ("given", "why"), [({REVIEWED: "t"}, "needs a rule"), ({MASKED: "t:a", REVIEWED: "^t"}, "no topic can match")]
)
def test_a_review_without_effect_stops_the_start(given, why):
    with pytest.raises(SettingsError, match=why):
        read_settings({BOOTSTRAP: "127.0.0.1:1", **given})
