# Mirrors tables of PostgreSQL in Iceberg. demo.py sets the variables, and runs `barnabas apply` on this file.
connectors:
  database:
    config:
      connector.class: io.debezium.connector.postgresql.PostgresConnector
      database.hostname: ${env:DATABASE_HOST}
      database.port: ${env:DATABASE_PORT}
      database.user: ${env:DATABASE_USER}
      database.password: ${env:DATABASE_PASSWORD}
      database.dbname: ${env:DATABASE_NAME}
      database.sslmode: ${env:DATABASE_SSLMODE}
      slot.name: ${env:SLOT}
      publication.name: ${env:SLOT}
      publication.autocreate.mode: filtered
      interval.handling.mode: string  # Iceberg has no type for months
      table.include.list: ${env:TABLES}
      skipped.operations: none  # send TRUNCATE too
      exactly.once.support: required
      topic.prefix: db
      topic.creation.default.partitions: 1
      topic.creation.default.replication.factor: -1
      key.converter: org.apache.kafka.connect.json.JsonConverter
      value.converter: org.apache.kafka.connect.json.JsonConverter
  lake:
    config:
      connector.class: org.apache.iceberg.connect.IcebergSinkConnector
      tasks.max: 2
      topics.regex: db\.\w+\.\w+
      key.converter: org.apache.kafka.connect.json.JsonConverter
      value.converter: org.apache.kafka.connect.json.JsonConverter
      consumer.override.metadata.max.age.ms: 2000  # find a new topic soon
      consumer.override.session.timeout.ms: 10000

      # The topic db.shop.orders fills the table shop.orders.
      transforms: [shorten, route]
      transforms.shorten.type: org.apache.kafka.connect.transforms.RegexRouter
      transforms.shorten.regex: db\.(.*)
      transforms.shorten.replacement: $1
      transforms.route.type: org.apache.kafka.connect.transforms.InsertField$Value
      transforms.route.topic.field: table
      iceberg.tables.dynamic-enabled: true
      iceberg.tables.route-field: table

      iceberg.tables.upsert-mode-enabled: true
      iceberg.tables.auto-create-enabled: true
      iceberg.tables.evolve-schema-enabled: true
      round.fields: []  # the columns that may lose what Iceberg cannot hold
      iceberg.catalog.type: jdbc
      iceberg.catalog.uri: jdbc:sqlite:${env:LAKE}/catalog.db
      iceberg.catalog.warehouse: file://${env:LAKE}

      # These times are for watching. A real lake commits every few minutes, and keeps snapshots for days.
      iceberg.control.commit.interval-ms: 2000
      iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms: 300000
      iceberg.tables.auto-create-props.write.metadata.delete-after-commit.enabled: true
