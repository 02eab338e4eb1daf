"""Which schema ids of a backup would mislead a consumer in another cluster."""

from barnabas.backup.restoring.schemas import Comparison, registry_of
from barnabas.protocol.records.batch import RecordBatch
from barnabas.registry.records import LastIds, Reference, Schema, SchemaVersion, encode
from barnabas.registry.subjects import Subject
from tests.support.written_backups import batch


def version(subject, id, text, *references):
    return SchemaVersion(Subject.read(subject), 1, id, Schema(text, references=references))


def registry(*records):
    return registry_of([(b"not JSON", b""), *map(encode, records)])


def test_an_id_conflicts_if_it_has_another_schema_or_will_get_one():
    saved = registry(*(version(f"s{id}", id, "same") for id in (1, 2, 3, 4)))
    here = registry(version("other", 1, "same"), version("s2", 2, "different"), LastIds({".": 3}))
    assert sorted(Comparison(saved, here).conflicts) == [(".", 2), (".", 4)]


def test_equal_texts_conflict_if_their_references_differ():
    order = version("order", 1, "uses money", Reference("Money", "money", 1))
    saved, here = (registry(order, version("money", id, text)) for id, text in ((2, "cents"), (3, "euros")))
    assert list(Comparison(saved, here).conflicts) == [(".", 1)]


def test_a_topics_ids_are_those_of_its_subjects_in_every_context():
    saved = registry(version("a-key", 1, "k"), version(":.eu:a-value", 1, "v"), version("a-b-value", 2, "v"))
    assert Comparison(saved, registry()).of_subjects("a") == {(".", 1), (".eu", 1)}


def test_a_number_is_not_taken_for_a_record_with_a_schema():
    comparison = Comparison(registry(version("a-value", 1, "v"), version("shop.Order", 2, "v")), registry())
    numbers = [(id << 24).to_bytes(8) for id in (0, 1, 2, 3)]
    assert comparison.of_records(RecordBatch(batch(0, b"text", *numbers))) == {(".", 2)}
