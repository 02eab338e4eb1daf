# Three replicas, and no personal data beyond 30 days. See docs/operate/policies.md.
package barnabas

thirty_days_ms := ((30 * 24) * 3600) * 1000

# An older topic with fewer replicas can still get other changes.
deny contains message if {
	sets_replication_factor
	input.topic.replication_factor < 3
	message := sprintf("%s needs 3 replicas, not %d", [input.topic.name, input.topic.replication_factor])
}

deny contains message if {
	input.operation in {"create_topic", "alter_topic"}
	startswith(input.topic.name, "personal.")
	not expires_in_time
	message := sprintf(
		"%s has personal data: it needs cleanup.policy=delete, and a retention.ms of at most 30 days",
		[input.topic.name],
	)
}

sets_replication_factor if input.operation == "create_topic"

sets_replication_factor if input.topic.replication_factor != input.previous.replication_factor

expires_in_time if {
	"delete" in input.topic.configs["cleanup.policy"]
	input.topic.configs["retention.ms"] >= 0 # -1 keeps records for ever
	input.topic.configs["retention.ms"] <= thirty_days_ms
}
