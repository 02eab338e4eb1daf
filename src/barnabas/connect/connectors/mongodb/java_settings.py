"""The settings of Debezium's connector for MongoDB that ours does not carry out."""

from __future__ import annotations

from typing import Final

from barnabas.connect.api.lacks import harmless, refused
from barnabas.connect.connectors.java_settings import DEBEZIUM

MONGODB: Final = (
    *harmless(
        "it only tunes the speed or the retries of Java's code",
        """mongodb.poll.interval.ms cursor.max.await.time.ms max.queue.size connect.max.attempts
        connect.backoff.initial.delay.ms connect.backoff.max.delay.ms initial.sync.max.threads""",
    ),
    *harmless(
        "Debezium reads it only for other databases",
        "schema.history.* database.history database.history.* include.schema.changes",
    ),
    *harmless("it matters only with a setting that is refused", "cursor.pipeline.order cursor.oversize.skip.threshold"),
    *harmless("a PEM file of CAs has no password", "mongodb.ssl.truststore.password"),
    *harmless("one change stream serves all shards", "mongodb.connection.mode"),
    *refused("give PEM files", "mongodb.ssl.keystore.type=PEM mongodb.ssl.truststore.type=PEM"),
    *refused("use mongodb.connection.string", "mongodb.hosts mongodb.members.auto.discover=true"),
    *refused("a large event is read in parts, and never skipped", "cursor.oversize.handling.mode=fail|split"),
    *refused("filter with the include and exclude lists, or with a transform", "cursor.pipeline"),
    *refused("the lists have regular expressions", "filters.match.mode=regex"),
    *refused("a snapshot reads whole collections", "snapshot.collection.filter.overrides*"),
    *refused("set the connector's offset, with sec and ord", "capture.start.op.time=-1"),
    *refused("use source.lsid and source.txnNumber", "provide.transaction.metadata=false"),
    *refused("set it on the transform ExtractNewDocumentState", "field.name.adjustment.mode=none"),
    *refused(
        "use the name that ends with include.list or exclude.list",
        "database.whitelist database.blacklist collection.whitelist collection.blacklist field.blacklist",
    ),
    *refused(
        "Java classes cannot be loaded",
        "mongodb.authentication.class topic.naming.strategy=io.debezium.schema.DefaultTopicNamingStrategy",
    ),
    *DEBEZIUM,
)
