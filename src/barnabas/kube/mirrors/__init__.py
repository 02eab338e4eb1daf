"""The kind KafkaMirrorLink."""
