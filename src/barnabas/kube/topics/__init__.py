"""The kind KafkaTopic."""
