"""The options of Apache Kafka 4.4's programs, without --help and --version. An interop test checks most lists."""

_AT = "--bootstrap-server --command-config"
_ANY = f"{_AT} --bootstrap-controller"
_LISTS = {
    "kafka-acls": f"""{_ANY} --add --allow-host --allow-principal --cluster --consumer --delegation-token --deny-host
        --deny-principal --force --group --idempotent --list --operation --principal --producer --remove
        --resource-pattern-type --topic --transactional-id --user-principal""",
    "kafka-broker-api-versions": _AT,
    "kafka-cluster": f"{_ANY} --config --id --include-fenced-brokers",
    "kafka-configs": f"""{_ANY} --add-config --add-config-file --all --alter --broker --broker-defaults --broker-logger
        --client --client-defaults --client-metrics --delete-config --describe --entity-default --entity-name
        --entity-type --group --ip --ip-defaults --topic --user --user-defaults""",
    "kafka-console-consumer": f"""{_AT} --command-property --consumer-property --consumer.config
        --enable-systest-events --formatter --formatter-config --formatter-property --from-beginning --group --include
        --isolation-level --key-deserializer --max-messages --offset --partition --property --skip-message-on-error
        --timeout-ms --topic --value-deserializer""",
    "kafka-console-producer": f"""{_AT} --batch-size --command-property --compression-codec --line-reader --max-block-ms
        --max-memory-bytes --max-partition-memory-bytes --message-send-max-retries --metadata-expiry-ms
        --producer-property --producer.config --property --reader-config --reader-property --request-required-acks
        --request-timeout-ms --retry-backoff-ms --socket-buffer-size --sync --timeout --topic""",
    "kafka-consumer-groups": f"""{_AT} --all-groups --all-topics --by-duration --delete --delete-offsets --describe
        --dry-run --execute --export --from-file --group --list --members --offsets --reset-offsets --shift-by --state
        --timeout --to-current --to-datetime --to-earliest --to-latest --to-offset --topic --type --validate-regex
        --verbose""",
    "kafka-delete-records": f"{_AT} --offset-json-file",
    "kafka-features": f"{_ANY} --node-id --metadata --release-version --feature --dry-run --unsafe",
    "kafka-get-offsets": f"{_AT} --exclude-internal-topics --partitions --time --topic --topic-partitions",
    "kafka-leader-election": f"""{_AT} --admin.config --all-topic-partitions --election-type --partition
        --path-to-json-file --topic""",
    "kafka-log-dirs": f"{_AT} --broker-list --describe --topic-list",
    "kafka-metadata-quorum": f"""{_ANY} --status --replication --human-readable --dry-run --controller-id
        --controller-directory-id --unregister""",
    "kafka-reassign-partitions": f"""{_ANY} --additional --broker-list --cancel --disable-rack-aware
        --disallow-replication-factor-change --execute --generate --list --preserve-throttles --reassignment-json-file
        --replica-alter-log-dirs-throttle --throttle --timeout --topics-to-move-json-file --verify""",
    "kafka-storage": """--config --cluster-id --add-scram --ignore-formatted --release-version --feature --standalone
        --no-initial-controllers --initial-controllers""",
    "kafka-topics": f"""{_AT} --alter --at-min-isr-partitions --config --create --delete --delete-config --describe
        --exclude-internal --if-exists --if-not-exists --list --partition-size-limit-per-response --partitions
        --replica-assignment --replication-factor --topic --topic-id --topics-with-overrides --unavailable-partitions
        --under-min-isr-partitions --under-replicated-partitions""",
}
OPTIONS = {program: set(text.split()) for program, text in _LISTS.items()}
REFUSED = {
    "kafka-configs": {"--bootstrap-controller"},
    "kafka-console-consumer": {"--enable-systest-events"},
    "kafka-consumer-groups": {"--validate-regex"},
    "kafka-features": {"--metadata", "--release-version", "--unsafe"},
    "kafka-reassign-partitions": {
        "--bootstrap-controller",
        "--disable-rack-aware",
        "--replica-alter-log-dirs-throttle",
    },
    "kafka-storage": {"--release-version", "--feature"},
    "kafka-topics": {"--delete-config"},
}
"""The options that our programs refuse."""
