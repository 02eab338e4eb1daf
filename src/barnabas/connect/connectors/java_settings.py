"""The settings of the Java connectors that ours do not carry out. The first entry that covers a name decides."""

from __future__ import annotations

from typing import Final

from barnabas.connect.api.lacks import harmless, refused

_TUNING: Final = "it only tunes the speed or the retries of Java's code"
_NOT_READ: Final = "Java's connector does not read it either"
_NO_CLASSES: Final = "Java classes cannot be loaded"

DEBEZIUM: Final = (
    *harmless(
        _TUNING,
        """snapshot.max.threads snapshot.delay.ms streaming.delay.ms query.fetch.size slot.max.retries
        slot.retry.delay.ms errors.max.retries topic.cache.size database.query.timeout.ms
        connection.validation.timeout.ms executor.shutdown.timeout.ms lsn.flush.timeout.ms schema.refresh.mode""",
    ),
    *harmless("there are no JMX metrics", "custom.metric.tags internal.advanced.metrics.enable"),
    *harmless(
        "an incremental snapshot writes to no table, and follows changes of columns",
        "incremental.snapshot.* read.only",
    ),
    *harmless("signals are read as they come", "signal.kafka.poll.timeout.ms"),
    *refused("send signals through a table, a topic or `barnabas connector snapshot`", "signal.file"),
    *refused(
        "no notifications or lineage events are sent",
        "notification.* openlineage.integration.enabled=false openlineage.*",
    ),
    *refused(
        "a snapshot reads whole tables as of one moment",
        """snapshot.select.statement.overrides snapshot.select.statement.overrides.* snapshot.query.mode=select_all
        snapshot.isolation.mode=serializable|repeatable_read snapshot.mode.*
        snapshot.tables.order.by.row.count=disabled""",
    ),
    *refused(
        "events would lack what it adds",
        "column.propagate.source.type datatype.propagate.source.type xmin.fetch.interval.ms=0",
    ),
    *refused("system tables are never read", "table.ignore.builtin=true"),
    *refused(
        "use the name that ends with include.list or exclude.list",
        "schema.whitelist schema.blacklist table.whitelist table.blacklist column.whitelist column.blacklist",
    ),
    *refused("use field.name.adjustment.mode", "sanitize.field.names=false"),
    *refused(
        _NO_CLASSES,
        """converters post.processors database.sslfactory sourceinfo.struct.maker transaction.metadata.factory""",
    ),
)

POSTGRES: Final = (
    *harmless(
        "Debezium reads it only for other databases",
        "schema.history.* database.history database.history.* database.server.id",
    ),
    *refused("database.dbname names the one database", "database.include.list database.exclude.list"),
    *refused("run ALTER TABLE or ALTER ROLE yourself", "replica.identity.autoset.values database.initial.statements"),
    *refused(
        "the connector alone steers its slot", "slot.stream.params flush.lsn.source=true lsn.flush.mode=connector"
    ),
    *refused("no event is skipped", "event.processing.failure.handling.mode=fail"),
    *refused("a snapshot reads whole tables as of one moment", "snapshot.locking.mode=shared"),
    *refused(_NO_CLASSES, "topic.naming.strategy=io.debezium.schema.SchemaTopicNamingStrategy"),
    *DEBEZIUM,
)

MYSQL: Final = (
    *harmless(
        "the binlog describes each table, so no history is kept",
        "schema.history.* database.history database.history.* inconsistent.schema.handling.mode",
    ),
    *harmless(
        _TUNING,
        """connect.keep.alive connect.keep.alive.interval.ms binlog.buffer.size min.row.count.to.stream.results
        database.server.id.offset use.nongraceful.disconnect""",
    ),
    *harmless(
        "timestamps are read in UTC", "database.connectionTimeZone database.serverTimezone driver.connectionTimeZone"
    ),
    *harmless(
        "one driver serves both servers",
        "connector.adapter database.protocol database.jdbc.driver database.allowPublicKeyRetrieval",
    ),
    *harmless("a PEM file of CAs has no password", "database.ssl.truststore.password"),
    *refused("use database.ssl.mode", "database.useSSL database.requireSSL database.sslMode database.sslmode driver.*"),
    *refused("use database.include.list or database.exclude.list", "database.whitelist database.blacklist"),
    *refused("the transactions of all servers are read", "gtid.source.*"),
    *refused("years stay as they are", "enable.time.adjuster=false"),
    *refused("events would lack what it adds", "include.schema.comments=false"),
    *refused("the connector sets up its own sessions", "database.initial.statements"),
    *refused(_NO_CLASSES, "topic.naming.strategy=io.debezium.schema.DefaultTopicNamingStrategy"),
    *DEBEZIUM,
)

_JDBC: Final = (
    *refused("use connection.password with a config provider", "jdbc.credentials.provider.*"),
    *refused("dates are Gregorian in all years", "date.calendar.system=PROLEPTIC_GREGORIAN"),
)

SQL_SOURCE: Final = (
    *_JDBC,
    *harmless(_TUNING, "max.buffer.size poll.linger.ms table.monitoring.startup.polling.limit.ms"),
    *refused(
        "a pass reads the committed rows of one moment",
        "transaction.isolation.mode=DEFAULT|READ_COMMITTED|REPEATABLE_READ",
    ),
    *refused("put conditions into query, and a limit into batch.max.rows", "query.suffix"),
    *refused("use query with a config provider", "query.masked"),
    *refused(
        "use timestamp.column.name and incrementing.column.name, with a connector for each set of names",
        "timestamp.columns.mapping incrementing.column.mapping",
    ),
)

SQL_SINK: Final = (
    *_JDBC,
    *refused("use the transform HoistField", "string.output.value.column.name"),
    *harmless("the sink finds its table by name, also a partitioned one", "table.types"),
    *harmless("it is for SQL Server", "mssql.use.merge.holdlock"),
    *refused("the database's errors may quote values", "trim.sensitive.log=false"),
    *refused("a date is never moved to another zone", "date.timezone=UTC"),
    *refused("use the transform TimestampConverter", "timestamp.fields.list timestamp.precision.mode=microseconds"),
)

DEBEZIUM_SINK: Final = (
    *SQL_SINK,
    *harmless(_TUNING, "connection.pool.* connection.restart.on.errors flush.max.retries flush.retry.delay.ms"),
    *harmless("it is for SQL Server", "dialect.sqlserver.identity.insert"),
    *refused("each change is written", "use.reduction.buffer=false"),
    *refused("use fields.whitelist, or the transform ReplaceField", "field.include.list field.exclude.list"),
    *refused("PostGIS gets no special treatment", "dialect.postgres.postgis.schema=public"),
    *refused(
        _NO_CLASSES,
        "collection.naming.strategy table.naming.strategy column.naming.strategy connection.provider hibernate.*",
    ),
)

S3: Final = (
    *harmless(
        _TUNING,
        """s3.part.retries s3.retry.backoff.ms retry.backoff.ms s3.http.send.expect.continue s3.elastic.buffer.*
        s3.wan.mode schemas.cache.config schema.cache.size shutdown.timeout.ms max.write.duration.ms""",
    ),
    *harmless(_NOT_READ, "reporter.*"),
    *refused("give a key, or give the role to the worker", "s3.credentials.provider.*"),
    *refused("use s3.ssea.name", "s3.sse.customer.key"),
    *refused(
        "files get no ACLs, tags or digests",
        """s3.acl.canned s3.object.tagging=false s3.object.tagging.key.value.pairs s3.send.digest=false
        s3.object.behavior.on.tagging.error=ignore|fail""",
    ),
    *refused("a schema's name is no part of a path", "s3.schema.partition.affix.type=NONE"),
    *refused(
        "ignored tombstones are written nowhere",
        "tombstone.encoded.partition=tombstone report.null.values.to.dlq=false",
    ),
    *refused("the files would have another form", "allow.optional.map.keys=false format.json.schema.enable=false"),
)

SEARCH: Final = (
    *harmless("servers have no types any more", "type.name"),
    *refused("the sink connects directly", "proxy.*"),
    *refused("log in with a password or a certificate", "kerberos.*"),
    *refused(
        "the sink writes to indexes, which topic.index.map can name",
        """data.stream.type=NONE data.stream.* external.resource.usage=DISABLED topic.to.external.resource.mapping
        auto.create.indices.at.start=false""",
    ),
    *refused("use key.ignore", "use.autogenerated.ids=false"),
    *refused("the server's errors may quote values", "log.sensitive.data=true"),
)

HTTP: Final = (
    *refused("use the transform PythonFunction", "regex.patterns regex.replacements regex.separator=~"),
    *refused("neighbours with the same URL share a batch", "batch.key.pattern"),
    *refused("an error is reported as text, with headers", "report.errors.as=error_string"),
    *refused("tokens come by client credentials alone", "oauth2.jwt.enabled=false oauth2.client.headers"),
    *harmless("it matters only with oauth2.jwt.enabled", "oauth2.jwt.*"),
    *refused("the server's name is always checked", "https.host.verifier.enabled=true"),
    *refused("use headers, which is always masked", "sensitive.headers"),
    *harmless(_TUNING, "retry.backoff.policy"),
)

ICEBERG: Final = (
    *harmless(
        "tasks commit on their own, without a control topic",
        """iceberg.control.topic iceberg.control.group-id-prefix iceberg.kafka.*
        iceberg.coordinator.transactional.prefix""",
    ),
    *harmless(_NOT_READ, "schemas.enable"),
    *refused(
        "remove it; if that group has the topics' offsets, name it in consumer.override.group.id",
        "iceberg.control.group-id",
    ),
    *refused("use consumer.override.group.id", "iceberg.connect.group-id"),
    *refused("there is no Hadoop, so use the catalog's settings", "iceberg.hadoop-conf-dir iceberg.hadoop.*"),
)
