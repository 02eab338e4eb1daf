# All that the pipeline needs from the platform: barnabas apply platform.yaml

# These records have the times of their events, and a log may be old. So the size limits the topic, and not the age.
x-by-size: &by-size
  confluent.value.schema.validation: true
  retention.ms: -1
  retention.bytes: 1000000000
  message.timestamp.after.max.ms: 172800000  # a log may come from a time zone that is ahead

topics:
  raw.sshd: {partitions: 1}
  raw.firewall: {partitions: 1}
  raw.audit: {partitions: 1}
  offsets.sshd: {partitions: 1, config: {cleanup.policy: compact}}
  offsets.firewall: {partitions: 1, config: {cleanup.policy: compact}}
  assets:
    partitions: 1
    config: {cleanup.policy: compact, confluent.value.schema.validation: true}
  events:
    partitions: 4
    config:
      confluent.value.schema.validation: true
      remote.storage.enable: true
      segment.ms: 30000  # this and the next would be hours in production
      local.retention.ms: 30000
  findings.logins: {partitions: 1, config: *by-size}
  findings.scans: {partitions: 1, config: *by-size}
  alerts: {partitions: 1, config: *by-size}
  dlq.events: {partitions: 1}

schemas:
  assets-value: {file: schemas/asset.avsc}
  events-value: {file: schemas/event.avsc}
  alerts-value: {file: schemas/alert.avsc}

users:
  # A source writes its records and its place in the file in one transaction. Each has its own topic for that place,
  # so that none can move another's.
  sshd:
    password: ${env:SSHD_PASSWORD}
    acls:
      - {allow: write, topic: raw.sshd}
      - {allow: [read, write], topic: offsets.sshd}
      - {allow: write, transactional-id: connect-cluster-sshd-0}
  firewall:
    password: ${env:FIREWALL_PASSWORD}
    acls:
      - {allow: write, topic: raw.firewall}
      - {allow: [read, write], topic: offsets.firewall}
      - {allow: write, transactional-id: connect-cluster-firewall-0}
  audit:
    password: ${env:AUDIT_PASSWORD}
    quotas: {producer_byte_rate: 5MB}
    acls:
      - {allow: write, topic: raw.audit}
      - {allow: write, transactional-id: connect-cluster-audit-0}
  inventory:
    password: ${env:INVENTORY_PASSWORD}
    acls:
      - {allow: write, topic: assets}
  streams:
    password: ${env:STREAMS_PASSWORD}
    acls:
      - {allow: read, topic: [raw.*, assets, findings.*]}
      - {allow: write, topic: [events, alerts, dlq.events]}
      - {allow: [create, read, write, delete, describe-configs], topic: security-*}
      - {allow: read, group: security}
      - {allow: write, transactional-id: security-*}
  barnabas-sql:  # the SQL server's user, which `barnabas dev` has made
    acls:
      - {allow: read, topic: events}
      - {allow: write, topic: findings.*}
  responder:
    password: ${env:RESPONDER_PASSWORD}
    acls:
      - {allow: read, topic: alerts}
      - {allow: [read, describe-configs], group: responders}
  archive:
    password: ${env:ARCHIVE_PASSWORD}
    acls:
      - {allow: read, topic: events}
      - {allow: read, group: connect-archive}

x-text: &text
  key.converter: org.apache.kafka.connect.storage.StringConverter
  value.converter: org.apache.kafka.connect.storage.StringConverter

connectors:
  sshd:
    config:
      <<: *text
      connector.class: FileStreamSource
      file: ${env:SSHD_LOG}
      topic: raw.sshd
      exactly.once.support: required
      transaction.boundary: interval
      transaction.boundary.interval.ms: 500
      offsets.storage.topic: offsets.sshd
      producer.override.sasl.jaas.config: &sshd >-
        org.apache.kafka.common.security.scram.ScramLoginModule required
        username="sshd" password="${env:SSHD_PASSWORD}";
      consumer.override.sasl.jaas.config: *sshd
      admin.override.sasl.jaas.config: *sshd
  firewall:
    config:
      <<: *text
      connector.class: FileStreamSource
      file: ${env:FOLDER}/in/firewall.log
      topic: raw.firewall
      exactly.once.support: required
      transaction.boundary: interval
      transaction.boundary.interval.ms: 500
      offsets.storage.topic: offsets.firewall
      producer.override.sasl.jaas.config: &firewall >-
        org.apache.kafka.common.security.scram.ScramLoginModule required
        username="firewall" password="${env:FIREWALL_PASSWORD}";
      consumer.override.sasl.jaas.config: *firewall
      admin.override.sasl.jaas.config: *firewall
  audit:
    config:
      <<: *text
      connector.class: WebhookSource
      listener: ${env:WEBHOOK}
      auth.type: BEARER
      auth.secret: ${env:WEBHOOK_TOKEN}
      format: string
      key.header: X-Delivery
      topic: raw.audit
      producer.override.sasl.jaas.config: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required
        username="audit" password="${env:AUDIT_PASSWORD}";
  archive:
    config:
      <<: *text
      connector.class: io.confluent.connect.s3.S3SinkConnector
      topics: events
      value.converter: io.confluent.connect.avro.AvroConverter
      value.converter.basic.auth.user.info: archive:${env:ARCHIVE_PASSWORD}
      store.url: ${env:FOLDER_URL}
      s3.bucket.name: archive
      format.class: io.confluent.connect.s3.format.parquet.ParquetFormat
      partitioner.class: io.confluent.connect.storage.partitioner.DailyPartitioner
      timestamp.extractor: RecordField
      timestamp.field: time
      flush.size: 100000
      rotate.schedule.interval.ms: 10000
      consumer.override.session.timeout.ms: 10000
      consumer.override.sasl.jaas.config: &archive >-
        org.apache.kafka.common.security.scram.ScramLoginModule required
        username="archive" password="${env:ARCHIVE_PASSWORD}";
      admin.override.sasl.jaas.config: *archive
