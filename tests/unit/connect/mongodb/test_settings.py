"""Configurations as people write them for Debezium's connector."""

import pytest

from barnabas.connect.connectors.mongodb.settings import MongodbSettings

BASE = {"mongodb.connection.string": "mongodb://mongo:27017/?replicaSet=rs0", "topic.prefix": "store"}


@pytest.mark.parametrize(
    "text",
    [
        "mongodb.user=cdc mongodb.password=x database.include.list=stock schema.history.internal.kafka.topic=history",
        "collection.include.list=stock[.]* mongodb.ssl.enabled=false snapshot.mode=initial snapshot.max.threads=4",
        "mongodb.connection.string=mongodb+srv://cdc:p%40ss@one.example.net/?retryWrites=true&w=majority",
        "mongodb.connection.string=mongodb://a:1,b:2,[::1]:3/admin?replicaSet=rs&readPreference=secondaryPreferred",
        "capture.mode=change_streams_update_full_with_pre_image capture.mode.full.update.type=post_image",
        "capture.scope=database capture.target=stock cursor.oversize.handling.mode=split heartbeat.interval.ms=5000",
        "field.exclude.list=stock.users.pin,*.*.card.number field.renames=stock.*.qty:count skipped.operations=d",
        "signal.data.collection=stock.signals incremental.snapshot.chunk.size=500 signal.enabled.channels=source,kafka",
        "mongodb.authsource=admin mongodb.connection.mode=replica_set max.queue.size=20000 errors.max.retries=-1",
        "snapshot.mode=never mongodb.poll.interval.ms=1000 tombstones.on.delete=false cursor.max.await.time.ms=500",
        "mongodb.ssl.enabled=true mongodb.ssl.invalid.hostname.allowed=true mongodb.server.selection.timeout.ms=9000",
    ],
)
def test_a_usual_configuration_is_taken(text):
    assert problems(text) == []


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        ("mongodb.hosts=rs0/mongo:27017", "use mongodb.connection.string"),
        ("collection.whitelist=stock.users", "include.list"),
        ("cursor.pipeline=[{}]", "transform"),
        ("cursor.oversize.handling.mode=skip", "never skipped"),
        ("mongodb.ssl.truststore.type=JKS", "PEM"),
        ("column.exclude.list=stock.users.pin", "no such setting"),
        ("field.exclude.list=users.pin", "database.collection.field"),
        ("field.exclude.list=stock.users._id", "each record's key"),
        (r"field.exclude.list=stock\.users\.pin", "no regular expressions"),
        ("field.exclude.list=stock[.]users[.]pin", "no regular expressions"),
        ("field.exclude.list=stock.users.*.pin", "no regular expressions"),
        ("field.renames=stock.users.pin", ":name"),
        ("capture.scope=database", "capture.target"),
        ("collection.include.list=a collection.exclude.list=b", "cannot be combined"),
        ("mongodb.connection.string=mongo:27017", "write mongodb://"),
        ("mongodb.connection.string=mongodb://me:se/cret@mongo", "%2F for /"),
        ("mongodb.connection.string=mongodb://%2Ftmp%2Fm.sock", "write mongodb://"),
        ("mongodb.connection.string=mongodb://mongo/?w=1;TLSCAFILE=/etc/a.pem", "mongodb.ssl.truststore"),
        ("mongodb.connection.string=mongodb://mongo/?authMechanism=MONGODB-AWS", "authMechanism must be"),
    ],
)
def test_a_refusal_says_what_to_do(text, advice):
    [problem] = problems(text)
    assert advice in problem


def problems(text):
    return list(map(str, MongodbSettings.examine(BASE | dict(each.split("=", 1) for each in text.split()))[1]))
